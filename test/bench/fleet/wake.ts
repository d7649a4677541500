import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { systemClock as clock, delay } from '../../../core/base/time/index.ts';
import { cpuMs } from '../broker/proc.ts';
import { writtenBytes } from '../disk.ts';
import { median, percentile, rounded } from '../figures.ts';
import { settledCount } from '../ingest/trial.ts';
import { Device } from './device.ts';
import type { Target, TargetOptions } from './logins.ts';

export interface WakeRun extends TargetOptions {
  wakesPerS: number;
  measureS: number;
  /** Added to each of Lattice's syncs. The peer makes no device wait for one. */
  syncDelayMs?: number;
}

export interface WakeCost {
  cpuMsEach: number;
  diskBytesEach: number;
  /** From the start of the connection until the reading's PUBACK. */
  awakeMs: { min: number; median: number; p99: number };
  /** Readings acknowledged but not stored. */
  missing: number;
}

/** Few devices are awake at once, so that a cold server or a slow disk builds no backlog. */
const WARM_UP = { wakesOfDevice: 2, wakesPerS: 100, awakeMax: 20 };
const QUIET_MS = 8_000;

/** Returns an environment in which each sync takes `delayMs` longer. Unlike strace, a preloaded library slows no other call. */
export function slowSyncEnv(folder: string, delayMs: number): Record<string, string> {
  const [library, source] = [join(folder, 'slow-sync.so'), join(import.meta.dirname, 'slow-sync.c')];
  execFileSync('cc', ['-shared', '-fPIC', `-DDELAY_MS=${delayMs}`, '-o', library, source, '-ldl']);
  return { LD_PRELOAD: library };
}

/** Wakes the devices in turn, at a steady rate. Throws if a wake fails. `folder` must be on the disk that the system writes to. */
export async function measureWakes(target: Target, run: WakeRun, folder: string): Promise<WakeCost> {
  const { side, logins } = target;
  const devices = logins.map((_, number) => new Device(target, number));
  let woken = 0;
  /** Falls behind the rate if `awakeMax` devices are awake. The default keeps one device's wakes from overlapping. */
  const wakeMany = async (count: number, perS: number, awakeMax = devices.length): Promise<number[]> => {
    const startMs = clock.monotonicMs();
    const wakes: Promise<number | string>[] = [];
    while (wakes.length < count) {
      await delay(clock, Math.max(0, startMs + (1_000 * wakes.length) / perS - clock.monotonicMs()));
      await wakes[wakes.length - awakeMax];
      wakes.push(wake(devices[woken++ % devices.length] as Device));
    }
    const results = await Promise.all(wakes);
    const failures = results.filter((result) => typeof result === 'string');
    if (failures.length > 0)
      throw new Error(`${side.name}: ${failures.length} wakes failed: ${[...new Set(failures)]}`);
    return results as number[];
  };
  const cpuOfAllMs = (): number => side.pids.reduce((total, pid) => total + cpuMs(pid), 0);
  await wakeMany(WARM_UP.wakesOfDevice * devices.length, WARM_UP.wakesPerS, WARM_UP.awakeMax);
  // Flush the file system, so that earlier writes do not count in this run.
  execFileSync('sync', ['--file-system', folder]);
  const before = { cpuMs: cpuOfAllMs(), bytes: await writtenBytes(folder) };
  const awakeMs = await wakeMany(Math.round(run.wakesPerS * run.measureS), run.wakesPerS);
  return {
    cpuMsEach: rounded((cpuOfAllMs() - before.cpuMs) / awakeMs.length, 2),
    diskBytesEach: Math.round(((await writtenBytes(folder)) - before.bytes) / awakeMs.length),
    awakeMs: {
      min: rounded(Math.min(...awakeMs), 1),
      median: rounded(median(awakeMs), 1),
      p99: rounded(percentile(awakeMs, 0.99), 1),
    },
    missing: Math.max(0, woken - (await settledCount(side, 'humidity', 0, woken, QUIET_MS))),
  };
}

/** Resolves with the time awake in ms, or with the reason for a failure. */
function wake(device: Device): Promise<number | string> {
  const startMs = clock.monotonicMs();
  let awakeMs = 0;
  return new Promise((resolve) => {
    const onUp = (): void => {
      awakeMs = clock.monotonicMs() - startMs;
      device.disconnect();
    };
    device.connect({ onUp, onClose: (failure) => resolve(failure ?? awakeMs) });
  });
}
