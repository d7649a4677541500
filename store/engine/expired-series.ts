import type { PolicyRecord, SeriesRecord } from './catalogue/index.ts';
import { toTimeNs } from './era.ts';
import type { Change } from './journal/index.ts';
import type { Points } from './points.ts';
import type { StoreState } from './state.ts';

/** Series that are looked at before other requests get their turn. */
const TURN_SERIES = 500;
const NS_PER_MS = 1_000_000n;
const LATEST_NS = 2n ** 63n - 1n;

export interface ExpiredSeriesOptions {
  nowNs(policy: PolicyRecord): bigint;
  isClosed(): boolean;
  /** Changes the state before it gives way. */
  change(change: Change): Promise<void>;
}

/** Lets series go whose last point is beyond retention: where devices come and go, their names would fill the store. */
export async function dropExpiredSeries(
  { catalogue, points }: StoreState,
  { nowNs, isClosed, change }: ExpiredSeriesOptions,
): Promise<void> {
  const policies = [...catalogue.databases.values()].flatMap((database) => [...database.policies.values()]);
  for (const policy of policies) {
    for (const measurement of policy.measurements.values()) {
      const all = [...measurement.seriesByKey.values()];
      for (let start = 0; start < all.length; start += TURN_SERIES) {
        // Anything may have been changed or dropped in between, and another may have its name by now.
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

function hasExpired(series: SeriesRecord, points: Points, oldestNs: bigint): boolean {
  const { measurement, id, newestMs } = series;
  if (points.isInMemory(measurement, id)) return false;
  // Points are only read when the one that was found last has gone.
  if (newestMs !== undefined && newestMs > Number(oldestNs / NS_PER_MS)) return false;
  const range = { fromNs: oldestNs, toNs: LATEST_NS, isDescending: true, oldest: undefined };
  const [run] = points.runs(measurement, id, range);
  if (run !== undefined) {
    series.newestMs = Number(toTimeNs(run.era, run.timesNs[run.to - 1] as number) / NS_PER_MS);
    return false;
  }
  // What cannot be read now may be there after the next start.
  return !points.lacksFiles;
}
