import { median } from '../figures.ts';
import { AUTHORIZATION, type Contender, DATABASE } from './contenders.ts';
import { bodies } from './data.ts';
import { HttpLine } from './http-line.ts';

/** Concurrent writers, like several gateways with parallel requests. */
const CONNECTIONS = 8;

export interface WriteCase {
  batch: number;
  devices: number;
  isQuick: boolean;
  connections?: number;
}

export const WRITE_CASES: readonly WriteCase[] = [
  { batch: 1, devices: 1_000, isQuick: true },
  { batch: 10, devices: 1_000, isQuick: false },
  { batch: 100, devices: 1_000, isQuick: false },
  { batch: 1_000, devices: 1_000, isQuick: true },
  { batch: 5_000, devices: 1_000, isQuick: true },
  { batch: 10_000, devices: 1_000, isQuick: false },
  { batch: 5_000, devices: 1, isQuick: false },
  { batch: 5_000, devices: 100_000, isQuick: true },
];

/** The case for the comparison with VictoriaMetrics. */
export const TWO_CONNECTIONS: WriteCase = { batch: 5_000, devices: 1_000, isQuick: true, connections: 2 };

export function titleOf({ batch, devices }: WriteCase): string {
  const series = `${devices.toLocaleString('en')} series`;
  return `batches of ${batch.toLocaleString('en')}, ${series}`;
}

/** Points per case: enough for a few seconds, and at least two per series. */
export function pointsOf({ batch, devices }: WriteCase, scale: number): number {
  const requests = batch < 100 ? 20_000 : 2_000_000 / batch;
  return Math.max(2 * devices, Math.ceil(Math.min(2_000_000, requests * batch) * scale));
}

/** Writes all bodies over several connections, and resolves with acknowledged points per second. */
export async function writeAll(
  contender: Contender,
  all: readonly Buffer[],
  points: number,
  connections = CONNECTIONS,
): Promise<number> {
  const path = `/write?db=${DATABASE}`;
  const lines = await Promise.all(
    Array.from({ length: connections }, () => HttpLine.open(contender.url, path, AUTHORIZATION)),
  );
  let next = 0;
  const startMs = performance.now();
  try {
    await Promise.all(
      lines.map(async (line) => {
        for (let body = all[next++]; body !== undefined; body = all[next++]) await line.write(body);
      }),
    );
  } finally {
    for (const line of lines) line.close();
  }
  return points / ((performance.now() - startMs) / 1_000);
}

const ROUNDS = 3;
/** Unmeasured warm-up for JIT compilers and caches, since a real store runs for months. */
const WARM_UP = { points: 500_000, requestsMin: 50, requestsMax: 20_000 };

/**
 * Runs one case on each contender with the same data, and returns their median points/s. Series are created before timing starts,
 * to measure the steady state.
 */
export async function measureWrites(
  the: WriteCase,
  contenders: readonly Contender[],
  scale: number,
): Promise<number[]> {
  const { batch, devices, connections } = the;
  const points = pointsOf(the, scale);
  const warmUp = Math.min(WARM_UP.requestsMax * scale, Math.max(WARM_UP.requestsMin, WARM_UP.points / batch));
  const first = Math.ceil(Math.max(warmUp, devices / batch));
  const spec = {
    measurement: `w${connections ?? ''}_${batch}_${devices}`,
    devices,
    points: points + first * batch,
    batch,
  };
  const all = [...bodies(spec)];
  for (const contender of contenders) await writeAll(contender, all.slice(0, first), 1);
  const speeds = contenders.map((): number[] => []);
  const each = Math.ceil((all.length - first) / ROUNDS);
  for (let from = first; from < all.length; from += each) {
    const part = all.slice(from, from + each);
    const share = part.length / (all.length - first);
    for (const [at, contender] of contenders.entries()) {
      (speeds[at] as number[]).push(await writeAll(contender, part, points * share, connections));
    }
  }
  return speeds.map(median);
}
