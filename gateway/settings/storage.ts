import { DAY_MS } from '../../core/base/time/units.ts';
import type { Expiring } from '../../core/operations/settings.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { TimeSeriesStore } from '../outputs/index.ts';

const HISTORY_DAYS = { min: 3, max: 90 };

type Store = Pick<TimeSeriesStore, 'query'>;

/** Counts the raw values before a time, without metadata fields such as `seq`. */
export async function countBefore(store: Store, beforeMs: number): Promise<Pick<Expiring, 'values' | 'devices'>> {
  const series = await store.query(
    `SELECT count(*) FROM "${MEASUREMENTS.reading}" WHERE time < ${beforeMs}ms GROUP BY "device"`,
  );
  const counts = series.flatMap(({ columns, values: [row = []] }) =>
    row.filter((_, at) => !/^(time|count_(seq|tq|boot|unavailable))$/.test(columns[at] ?? '')),
  );
  return { values: counts.reduce((sum: number, count) => sum + Number(count), 0), devices: series.length };
}

/**
 * The growth of all stores in bytes per day, from the records of the job `store-usage`; undefined with too few of them. It is the
 * median slope between any two days (Theil-Sen), so that an import, a compaction or an offline store has little effect.
 */
export async function growthPerDay(store: Store, nowMs: number): Promise<number | undefined> {
  const toMs = Math.floor(nowMs / DAY_MS) * DAY_MS;
  const range = `time >= ${toMs - HISTORY_DAYS.max * DAY_MS}ms AND time < ${toMs}ms`;
  const [series] = await store.query(
    `SELECT last("bytes") FROM "lattice_store" WHERE ${range} GROUP BY time(1d) fill(none)`,
  );
  const days = (series?.values ?? []).map(([ms, bytes]) => ({ day: Number(ms) / DAY_MS, bytes: Number(bytes) }));
  if (days.length < HISTORY_DAYS.min) return undefined;
  const slopes = days.flatMap((a, at) => days.slice(at + 1).map((b) => (b.bytes - a.bytes) / (b.day - a.day)));
  return slopes.sort((a, b) => a - b)[slopes.length >> 1];
}
