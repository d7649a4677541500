import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { SITE } from '../../../core/site/local-mesh/index.ts';
import { cpuMs } from '../broker/proc.ts';
import { writtenBytes } from '../disk.ts';
import { rounded } from '../figures.ts';
import { Generator } from '../ingest/generator.ts';
import type { Side } from '../ingest/side.ts';
import { settledCount } from '../ingest/trial.ts';
import { untilStored } from '../ingest/until-stored.ts';

const STORED_TIMEOUT_MS = 30_000;

export interface Footprint {
  pssMb: number;
  cpuPercent: number;
  writtenKbPerS: number;
}

interface Load {
  /** A folder on the disk that the side writes to. */
  folder: string;
  /** The number of devices. Each has its own connection and publishes once a second. */
  devices: number;
  warmUpMs: number;
  measureMs: number;
}

/** Throws unless every reading is stored: a system that drops readings would look cheap. */
export async function measureFootprint(side: Side, load: Load): Promise<Footprint> {
  await untilStored(side);
  const [footprint, { startMs, sent }] = await Promise.all([sample(side, load), publish(side, load)]);
  const stored = await settledCount(side, 'seq', startMs, sent, STORED_TIMEOUT_MS);
  if (stored !== sent) throw new Error(`${side.name} stored ${stored} of ${sent} readings.`);
  return footprint;
}

async function publish({ ports, username, password }: Side, load: Load): Promise<{ startMs: number; sent: number }> {
  const generator = new Generator();
  const devices = Array.from({ length: load.devices }, (_, index) => `bench-${index}`);
  try {
    await generator.open({ ports, username, password, site: SITE, devices, connections: devices.length });
    const startMs = Math.ceil(systemClock.wallMs());
    const durationMs = load.warmUpMs + load.measureMs;
    const { sent } = await generator.publish({ boot: 'footprint', startMs, perSecond: devices.length, durationMs });
    return { startMs, sent };
  } finally {
    generator.close();
  }
}

/** Measures the memory, CPU use and disk writes of the given processes and their children. */
export async function sample(
  side: Pick<Side, 'pids'>,
  { folder, warmUpMs, measureMs }: Omit<Load, 'devices'>,
): Promise<Footprint> {
  await delay(systemClock, warmUpMs);
  const pids = readdirSync('/proc')
    .map(Number)
    .filter((pid) => pid > 0 && (side.pids.includes(pid) || side.pids.includes(parentOf(pid))));
  const sum = (read: (pid: number) => number): number => pids.reduce((total, pid) => total + read(pid), 0);
  const counters = async (): Promise<{ bytes: number; cpuMs: number; atMs: number }> => {
    // Flush the file system first, so that cached writes count in the interval that made them.
    execFileSync('sync', ['--file-system', folder]);
    return { bytes: await writtenBytes(folder), cpuMs: sum(cpuMs), atMs: systemClock.monotonicMs() };
  };
  const before = await counters();
  await delay(systemClock, measureMs);
  const after = await counters();
  const elapsedMs = after.atMs - before.atMs;
  return {
    pssMb: rounded(sum(pssBytes) / 1e6, 0),
    cpuPercent: rounded((100 * (after.cpuMs - before.cpuMs)) / elapsedMs, 1),
    writtenKbPerS: rounded((after.bytes - before.bytes) / elapsedMs, 0),
  };
}

export function pssBytes(pid: number): number {
  return Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'))?.[1]) * 1024;
}

/** The parent's PID, or 0 if the process has exited. */
function parentOf(pid: number): number {
  try {
    return Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]);
  } catch {
    return 0;
  }
}
