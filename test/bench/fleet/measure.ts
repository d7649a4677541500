import { execFileSync } from 'node:child_process';
import { connectAsync } from 'mqtt';
import { systemClock as clock, delay } from '../../../core/base/time/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { SITE } from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { cpuMs } from '../broker/proc.ts';
import { writtenBytes } from '../disk.ts';
import { percentile, rounded } from '../figures.ts';
import { pssBytes } from '../footprint/measure.ts';
import type { Side } from '../ingest/side.ts';
import { settledCount } from '../ingest/trial.ts';
import { untilStored } from '../ingest/until-stored.ts';
import { type Fleet, Load } from './load.ts';

export interface Run extends Fleet {
  /** Default: 1. Costs are those of all nodes together. */
  nodes?: number;
  warmUpS: number;
  measureS: number;
  /** Seconds of latency measurement. It runs after the CPU measurement, which its queries would distort. */
  latencyS?: number;
  /** Runs before the load, once each device has sent one reading. */
  prepare?: (() => Promise<void>) | undefined;
}

export interface Cost {
  storedPerS: number;
  cpuUsEach: number;
  cpuPercent: number;
  /** Proportional set size (PSS) at the end of the run. */
  memoryMb: number;
  /** Memory use, sampled at even intervals during the run. */
  memoriesMb: number[];
  diskBytesEach: number;
  diskGbPerDay: number;
  connectS: number;
  /** The servers' CPU time while the connections opened. It excludes the load generator, which with TLS uses more CPU than the servers. */
  connectCpuS: number;
  p99Ms: number | undefined;
  /** Readings acknowledged but not stored. Measured only if the backlog was drained. */
  missing: number | undefined;
  /** Readings acknowledged but not delivered to the subscriber, if there is one and the backlog was drained. */
  undelivered: number | undefined;
}

const MEMORY_SAMPLES = 20;
const DAY_MS = 86_400_000;
const PROBE_MS = 50;
const QUIET_MS = 8_000;

/** Runs the load against one system and returns its resource use. `folder` must be on the disk that the system writes to. */
export async function measure(side: Side, run: Run, folder: string, isDrained: boolean): Promise<Cost> {
  await untilStored(side);
  const load = new Load(run);
  const sum = (read: (pid: number) => number): number => side.pids.reduce((total, pid) => total + read(pid), 0);
  const counters = async (): Promise<{ stored: number; atMs: number; cpuMs: number; bytes: number }> => {
    const askedMs = clock.monotonicMs();
    const [series] = await queryStore(side, 'SELECT count("humidity") FROM "reading"');
    const atMs = (askedMs + clock.monotonicMs()) / 2;
    return { stored: Number(series?.values[0]?.[1] ?? 0), atMs, cpuMs: sum(cpuMs), bytes: await writtenBytes(folder) };
  };
  try {
    // Flush the file system first, so that the writes of earlier runs do not count in this one.
    execFileSync('sync', ['--file-system', folder]);
    const openMs = clock.monotonicMs();
    const openCpuMs = sum(cpuMs);
    await load.open(side);
    const connectCpuS = rounded((sum(cpuMs) - openCpuMs) / 1_000, 1);
    const connectS = rounded((clock.monotonicMs() - openMs) / 1_000, 1);
    const sinceMs = run.prepare === undefined ? 0 : await prepared(side, run);
    load.start();
    await delay(clock, 1_000 * run.warmUpS);
    const first = await counters();
    const memoriesMb: number[] = [];
    while (memoriesMb.length < MEMORY_SAMPLES) {
      await delay(clock, (1_000 * run.measureS) / MEMORY_SAMPLES);
      memoriesMb.push(Math.round(sum(pssBytes) / 2 ** 20));
    }
    const last = await counters();
    const p99Ms = run.latencyS === undefined ? undefined : await latencyP99(side, run.latencyS);
    load.stop();
    const total = isDrained ? await settledCount(side, 'humidity', sinceMs, load.sent, QUIET_MS) : undefined;
    if (load.failure !== undefined) throw new Error(`${side.name}: ${load.failure}`);
    const stored = last.stored - first.stored;
    return {
      storedPerS: Math.round((1_000 * stored) / (last.atMs - first.atMs)),
      cpuUsEach: rounded((1_000 * (last.cpuMs - first.cpuMs)) / stored, 1),
      cpuPercent: rounded((100 * (last.cpuMs - first.cpuMs)) / (last.atMs - first.atMs), 1),
      memoryMb: memoriesMb.at(-1) as number,
      memoriesMb,
      diskBytesEach: Math.round((last.bytes - first.bytes) / stored),
      diskGbPerDay: rounded((DAY_MS * (last.bytes - first.bytes)) / (last.atMs - first.atMs) / 1e9, 1),
      connectS,
      connectCpuS,
      p99Ms,
      missing: total === undefined ? undefined : Math.max(0, load.acknowledged - total),
      undelivered: isDrained && run.isInUse ? Math.max(0, load.acknowledged - load.delivered) : undefined,
    };
  } finally {
    load.close();
  }
}

/** Sends a first reading of each device. */
export async function reportOnce({ ports, username, password }: Side, devices: number): Promise<void> {
  const client = await connectAsync(`mqtt://127.0.0.1:${ports[0]}`, { username, password });
  const payload = JSON.stringify({ temperature: 20, humidity: 50, pressure: 1_000 });
  const topics = Array.from({ length: devices }, (_, number) => meshTopic(SITE, `d${number}`, 'state'));
  await Promise.all(topics.map((topic) => client.publishAsync(topic, payload, { qos: 1 })));
  await client.endAsync();
}

/** Runs `prepare` once each device has reported. Resolves with a time after those readings. */
async function prepared(side: Side, { devices, prepare }: Run): Promise<number> {
  await reportOnce(side, devices);
  await prepare?.();
  return Math.floor(clock.wallMs());
}

/**
 * p99 time from an extra device's publish until a query returns it. Readings still missing after a grace period count with their
 * age.
 */
async function latencyP99(side: Side, seconds: number): Promise<number> {
  const { ports, ca, username, password } = side;
  const client = await connectAsync(`${ca ? 'mqtts' : 'mqtt'}://127.0.0.1:${ports[0]}`, {
    username,
    password,
    ...(ca && { ca }),
  });
  const sentMs: number[] = [];
  const latenciesMs: number[] = [];
  const count = (1_000 * seconds) / PROBE_MS;
  const timer = setInterval(() => {
    if (sentMs.length === count) return;
    const n = sentMs.push(clock.monotonicMs());
    client.publish(meshTopic(SITE, 'latency', 'state'), JSON.stringify({ n }), { qos: 1 });
  }, PROBE_MS);
  const deadlineMs = clock.monotonicMs() + 1_000 * seconds + QUIET_MS;
  try {
    while (latenciesMs.length < count && clock.monotonicMs() < deadlineMs) {
      await delay(clock, PROBE_MS);
      const [series] = await queryStore(side, `SELECT count("n") FROM "reading" WHERE "device" = 'latency'`);
      const arrived = sentMs.slice(latenciesMs.length, Number(series?.values[0]?.[1] ?? 0));
      latenciesMs.push(...arrived.map((atMs) => clock.monotonicMs() - atMs));
    }
  } finally {
    clearInterval(timer);
    client.end(true);
  }
  latenciesMs.push(...sentMs.slice(latenciesMs.length).map((atMs) => clock.monotonicMs() - atMs));
  return Math.round(percentile(latenciesMs, 0.99));
}
