// biome-ignore-all lint/style/noRestrictedGlobals: parses and formats timestamps, and reads no clock.
/* Compares a file's rows with the history that the site already has, in readings or in rollups. */

import { bucketStart } from '../base/time/index.ts';
import { quoteIdentifier } from '../clients/store-client/index.ts';
import { ROLLUP_BUCKET_MS, rollupField } from '../protocol/index.ts';
import type { lineEditor } from './edited.ts';
import type { Select } from './stored-times.ts';

const LEVELS = Object.entries({ '': 1, ...ROLLUP_BUCKET_MS });

/** The stored values of a millisecond, or of a minute or an hour whose readings have expired. */
export type Bucket = { atMs: number; widthMs: number; count: number; sum: number };
export type Interval = { atMs: number; lengthMs: number; value: number };
export type StoredHistory = ReturnType<typeof storedHistory>;

/**
 * Returns a function that reads a metric from the finest data that is left, under the names that `edit` gives its device.
 * A negative `max` reads the last values of the range instead of the first.
 */
export function storedHistory(select: Select, edit: ReturnType<typeof lineEditor>) {
  let policies: ReturnType<Select> | undefined;
  return async (site: string, device: string, metric: string, range: [fromMs: number, toMs: number], max = 100_000) => {
    let names: string[] = [];
    const ends = range.map((ms) => `reading,device=${device},site=${site} x=0 ${ms}000000`);
    await edit(ends.join('\n'), true, async (renamed) => {
      names = [...new Set(renamed.match(/(?<=,device=)[^,]+/g))];
      return '';
    });
    const devices = names.map((name) => `"device" = '${name}'`).join(' OR ');
    const where = `"site" = '${site}' AND (${devices}) AND time >= ${range[0]}ms AND time < ${range[1]}ms`;
    const limit = max < 0 ? `ORDER BY time DESC LIMIT ${-max}` : `LIMIT ${max}`;
    const buckets = new Map<number, Bucket>();
    policies ??= select('SHOW RETENTION POLICIES');
    for (const [level, widthMs] of LEVELS) {
      if (level && !(await policies)?.values.some(([name]) => name === level)) continue;
      const fields = level ? [rollupField(metric, 'sum'), rollupField(metric, 'count')] : [metric];
      const source = `${level && `"${level}".`}"reading"`;
      const found = await select(`SELECT ${fields.map(quoteIdentifier)} FROM ${source} WHERE ${where} ${limit}`);
      const finer = new Set(Array.from(buckets.keys(), (atMs) => bucketStart(atMs, widthMs)));
      for (const [time, sum, count = 1] of found?.values ?? []) {
        const atMs = Date.parse(String(time));
        if (finer.has(atMs)) continue;
        const bucket = buckets.getOrInsertComputed(atMs, () => ({ atMs, widthMs, count: 0, sum: 0 }));
        bucket.count += Number(count);
        bucket.sum += Number(sum);
      }
    }
    return { name: names[0], buckets: [...buckets.values()].sort((a, b) => a.atMs - b.atMs) };
  };
}

/**
 * Counts the buckets whose values the intervals repeat (`same`) or change (`changed`). Of the latter, `kept` are rollups, which a write
 * does not replace. In an `overlapping` bucket, stored values would be added to the intervals'. Both lists are in time order.
 */
export function compare(intervals: readonly Interval[], buckets: readonly Bucket[]) {
  const found = { same: 0, changed: 0, kept: 0, overlapping: 0 };
  const startOf = (at: number): number => intervals[at]?.atMs ?? Number.POSITIVE_INFINITY;
  let next = 0;
  for (const [index, { atMs, widthMs, count, sum }] of buckets.entries()) {
    while (startOf(next) < atMs) next++;
    const before = intervals[next - 1];
    const own = { count: 0, sum: 0, coveredMs: before ? Math.max(0, before.atMs + before.lengthMs - atMs) : 0 };
    while (startOf(next) < atMs + widthMs) {
      const { value, lengthMs } = intervals[next++] as Interval;
      own.count++;
      own.sum += value;
      own.coveredMs += lengthMs;
    }
    if (count > own.count && own.coveredMs >= widthMs) found.overlapping++;
    if (count !== own.count) continue;
    const isSame = Math.abs(sum - own.sum) <= Math.abs(sum) * 1e-9;
    found[isSame ? 'same' : 'changed']++;
    if (isSame || widthMs === 1) continue;
    found.kept++;
    // A larger value, with none stored for the next interval, is that of a longer interval, such as the whole day.
    const isAlone = startOf(next) < (buckets[index + 1]?.atMs ?? Number.POSITIVE_INFINITY);
    if (isAlone && Math.abs(sum) > Math.abs(own.sum)) found.overlapping++;
  }
  return found;
}

/**
 * The start of a stored interval, such as a month, that is longer than `next` and still lasts when that begins. Stored values have no length,
 * so it is taken from the spacing of the last three `earlier` ones, within a tenth, since days and months vary.
 */
export function runningSince(earlier: readonly Bucket[], next: Interval): number | undefined {
  const [a, b, c] = earlier.slice(-3).filter(({ count }) => count === 1);
  if (!a || !b || !c) return undefined;
  const spacings = [b.atMs - a.atMs, c.atMs - b.atMs];
  const lengthMs = 0.9 * Math.max(...spacings);
  const isLonger = Math.min(...spacings) > lengthMs && lengthMs > 1.5 * next.lengthMs && next.lengthMs > 0;
  return isLonger && c.atMs + lengthMs > next.atMs ? c.atMs : undefined;
}
