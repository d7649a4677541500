import { randomUUID } from 'node:crypto';
import type { Point } from '../../core/protocol/index.ts';
import { quoteIdentifier } from '../../core/store-client/index.ts';
import type { Clock } from '../../core/time/index.ts';
import type { Rewrites, TimeSeriesStore } from './types.ts';

const MEASUREMENT = 'lattice_probe';
const NS_PER_MS = 1_000_000n;

/** One point of a series of its own, written twice with another value. */
export interface TwicePoint {
  /** The value of its tag `run`. */
  run: string;
  first: Point;
  second: Point;
}

export function twicePoint(clock: Clock): TwicePoint {
  const run = randomUUID();
  const timeNs = BigInt(Math.round(clock.wallMs())) * NS_PER_MS;
  const point = (v: number): Point => ({ measurement: MEASUREMENT, tags: { run }, fields: { v }, timeNs });
  return { run, first: point(1), second: point(2) };
}

/** Writes a point twice; false when the store refuses it, and nothing can be learnt. */
export async function writeTwice(
  store: Pick<TimeSeriesStore, 'write'>,
  { first, second }: TwicePoint,
  signal?: AbortSignal,
): Promise<boolean> {
  for (const point of [first, second]) {
    const { rejected } = await store.write([point], signal);
    if (rejected.length > 0) return false;
  }
  return true;
}

/** What a store that knows InfluxQL does with a point that comes again; it keeps nothing of the trial. */
export async function probeByQuery(
  store: Pick<TimeSeriesStore, 'write' | 'query'>,
  clock: Clock,
  signal?: AbortSignal,
): Promise<Rewrites> {
  const twice = twicePoint(clock);
  if (!(await writeTwice(store, twice, signal))) return 'unknown';
  const name = quoteIdentifier(MEASUREMENT);
  const where = `WHERE "run" = '${twice.run}'`;
  const values = (await store.query(`SELECT "v" FROM ${name} ${where}`, signal)).flatMap((series) => series.values);
  // Whoever may write need not be allowed to remove: then a series of one point stays.
  await store.query(`DROP SERIES FROM ${name} ${where}`, signal).catch(() => {});
  if (values.length > 1) return 'keeps-both';
  return values[0]?.[1] === 2 ? 'overwrites' : 'unknown';
}

/** The series of the trial as VictoriaMetrics names it, with the field as part of the name. */
export const exportMatch = ({ run }: TwicePoint): string => `{__name__="${MEASUREMENT}_v",run="${run}"}`;
