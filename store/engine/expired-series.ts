import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Catalogue, PolicyRecord, SeriesRecord } from './catalogue/index.ts';
import { toTimeNs } from './era.ts';
import { readingsBehind } from './horizon.ts';
import type { Change } from './journal/record.ts';
import type { Points } from './points.ts';

/** Series checked between yields to the event loop. */
const TURN_SERIES = 500;
const NS_PER_MS = 1_000_000n;
const LATEST_NS = 2n ** 63n - 1n;

interface Stored {
  catalogue: Catalogue;
  points: Points;
}

export interface ExpiredSeriesOptions {
  nowNs(policy: PolicyRecord): bigint;
  isClosed(): boolean;
  /** Must apply the change synchronously, before its first await. */
  change(change: Change): Promise<void>;
}

/** Drops series whose last point has expired, so that device churn does not fill the store with series keys. */
export async function dropExpiredSeries(
  { catalogue, points }: Stored,
  { nowNs, isClosed, change }: ExpiredSeriesOptions,
): Promise<void> {
  const policies = [...catalogue.databases.values()].flatMap((database) => [...database.policies.values()]);
  for (const policy of policies) {
    for (const measurement of policy.measurements.values()) {
      const all = [...measurement.seriesByKey.values()];
      for (let start = 0; start < all.length; start += TURN_SERIES) {
        // Stops if the measurement was dropped or recreated while this loop yielded.
        const isThere = policy.measurements.get(measurement.name) === measurement;
        if (!isThere || policy.durationNs === 0n || isClosed()) break;
        const oldestNs = nowNs(policy) - policy.durationNs;
        const keys = all.slice(start, start + TURN_SERIES).flatMap((series) => {
          const isCurrent = measurement.seriesByKey.get(series.key) === series;
          return isCurrent && hasExpired(series, points, oldestNs) ? [series.key] : [];
        });
        const place = { database: policy.database.name, policy: policy.name, measurement: measurement.name };
        if (keys.length > 0) await change({ type: 'dropExpired', ...place, keys });
        await new Promise((resolve) => setImmediate(resolve));
      }
    }
  }
}

/** Counts the series of readings and their rollups that have no point since `sinceMs`. */
export function countIdleSeries({ catalogue, points }: Stored, sinceMs: number): number {
  const sinceNs = BigInt(Math.round(sinceMs)) * NS_PER_MS;
  let count = 0;
  for (const { policies } of catalogue.databases.values())
    for (const { measurements } of policies.values())
      for (const series of measurements.get(MEASUREMENTS.reading)?.seriesByKey.values() ?? [])
        if (endsBefore(series, points, sinceNs)) count++;
  return count;
}

function hasExpired(series: SeriesRecord, points: Points, oldestNs: bigint): boolean {
  return !points.isInMemory(series.measurement, series.id) && endsBefore(series, points, oldestNs);
}

function endsBefore(series: SeriesRecord, points: Points, oldestNs: bigint): boolean {
  const { measurement, id, newestMs } = series;
  const readings = readingsBehind(measurement)?.seriesByKey.get(series.key);
  if (readings !== undefined && !endsBefore(readings, points, oldestNs)) return false;
  // Skips the read until the cached newest point has expired.
  if (newestMs !== undefined && newestMs > Number(oldestNs / NS_PER_MS)) return false;
  const range = { fromNs: oldestNs, toNs: LATEST_NS, isDescending: true, oldest: undefined };
  const [run] = points.runs(measurement, id, range);
  if (run !== undefined) {
    series.newestMs = Number(toTimeNs(run.era, run.timesNs[run.to - 1] as number) / NS_PER_MS);
    return false;
  }
  // Keeps the series while any file is unreadable, since its points may be readable again after a restart.
  return !points.lacksFiles;
}
