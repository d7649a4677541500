import { randomUUID } from 'node:crypto';
import type { Clock } from '../../core/base/time/index.ts';
import { quoteIdentifier } from '../../core/clients/store-client/index.ts';
import type { Point } from '../../core/protocol/index.ts';
import type { Rewrites, TimeSeriesStore } from './types.ts';

const MEASUREMENT = 'lattice_probe';
const NS_PER_MS = 1_000_000n;

/** A test point in a unique series, written twice with different values. */
export interface ProbePoints {
  run: string;
  first: Point;
  second: Point;
}

export function probePoints(clock: Clock): ProbePoints {
  const run = randomUUID();
  const timeNs = BigInt(Math.round(clock.wallMs())) * NS_PER_MS;
  const point = (v: number): Point => ({ measurement: MEASUREMENT, tags: { run }, fields: { v }, timeNs });
  return { run, first: point(1), second: point(2) };
}

/** Writes both test points. Returns false if the store rejects one, which makes the probe inconclusive. */
export async function writeTwice(
  store: Pick<TimeSeriesStore, 'write'>,
  { first, second }: ProbePoints,
  signal?: AbortSignal,
): Promise<boolean> {
  for (const point of [first, second]) {
    const { rejected } = await store.write([point], signal);
    if (rejected.length > 0) return false;
  }
  return true;
}

/** Detects with InfluxQL how a store treats a repeated point, and deletes the test series. */
export async function probeByQuery(
  store: Pick<TimeSeriesStore, 'write' | 'query'>,
  clock: Clock,
  signal?: AbortSignal,
): Promise<Rewrites> {
  const twice = probePoints(clock);
  if (!(await writeTwice(store, twice, signal))) return 'unknown';
  const name = quoteIdentifier(MEASUREMENT);
  const where = `WHERE "run" = '${twice.run}'`;
  const values = (await store.query(`SELECT "v" FROM ${name} ${where}`, signal)).flatMap((series) => series.values);
  // Ignores a failed cleanup: a user who may write may not be allowed to delete, and the test point then stays.
  await store.query(`DROP SERIES FROM ${name} ${where}`, signal).catch(() => {});
  if (values.length > 1) return 'keeps-both';
  return values[0]?.[1] === 2 ? 'overwrites' : 'unknown';
}

/** The selector for the test point in VictoriaMetrics, which appends the field name to the metric name. */
export const exportMatch = ({ run }: ProbePoints): string => `{__name__="${MEASUREMENT}_v",run="${run}"}`;
