/*
 * Decides which parts of a sensor's history come from readings, minute rollups or hourly rollups. Retention settings cannot tell,
 * because they change and imports fill old hours. So unless the store has verified that two levels match, their counts of readings are
 * compared: the level with the lower count is incomplete.
 */

import { bucketStart, minus, type Span } from '../../../core/base/time/index.ts';
import { HOUR_MS } from '../../../core/base/time/units.ts';
import { ROLLUP_BUCKET_MS, type RollupLevel, rollupField } from '../../../core/protocol/index.ts';
import { asRemote } from '../remote.ts';
import { rangeWithin } from '../select/index.ts';
import { type FoldRange, type Grid, matchedHours } from '../vector/index.ts';
import type { Level, Sensor, ViewContext } from './catalogue.ts';

export interface Tier {
  level: Level;
  range: FoldRange;
  /** The spans in which a rollup's bucket may straddle the edge of a window or of the range. */
  cut: Span[];
}

const NS_PER_MS = 1_000_000n;

export const msOf = (ns: bigint): number => Number(ns / NS_PER_MS - (ns % NS_PER_MS < 0n ? 1n : 0n));
export const nsOf = (ms: number): bigint => BigInt(ms) * NS_PER_MS;
export const rangeOf = ([fromMs, toMs]: Span): FoldRange => ({ fromNs: nsOf(fromMs), toNs: nsOf(toMs) - 1n });
export const bucketsAround = ({ fromNs, toNs }: FoldRange, bucketMs: number): Span => [
  bucketStart(msOf(fromNs), bucketMs),
  bucketStart(msOf(toNs), bucketMs) + bucketMs,
];

/** The whole buckets within a range. A range that ends at 23:59:59 counts as including the day's last bucket. */
export const bucketsWithin = ({ fromNs, toNs }: FoldRange, bucketMs: number): Span => [
  bucketStart(msOf(fromNs - 1n), bucketMs) + bucketMs,
  bucketStart(msOf(toNs) + 1_000, bucketMs),
];

export const fits = (grid: Grid | undefined, bucketMs: number): boolean =>
  grid === undefined || (grid.lengthNs % nsOf(bucketMs) === 0n && grid.offsetNs % nsOf(bucketMs) === 0n);

/**
 * Splits a range into tiers, oldest first, each read from one level. Where raw readings have expired, a tier uses hourly rollups if the
 * windows of `grid` consist of whole hours and `isFinest` is off, and otherwise the finest rollups still stored.
 */
export async function tiersOf(
  { home, nowNs }: ViewContext,
  sensor: Sensor,
  range: FoldRange,
  { grid, isFinest }: { grid?: Grid | undefined; isFinest?: boolean },
): Promise<Tier[]> {
  const { raw, '1m': minutes, '1h': hours } = sensor.levels;
  if (range.fromNs > range.toNs) return [];
  if (!minutes && !hours) return [{ level: 'raw', range, cut: [] }];
  const all = [bucketsAround(range, HOUR_MS)];
  const matched = raw ? (asRemote(raw.measurement)?.matched ?? matchedHours(raw.measurement)) : [];
  const expired = await lostSpans(sensor, 'raw', '1h', minus(all, matched));
  // Prefer hourly rollups only within their retention period, which may be set shorter than that of minute rollups.
  const keepNs = home.policy('1h')?.durationNs;
  const kept = keepNs ? rangeWithin(range, { ...range, fromNs: nowNs - keepNs + nsOf(HOUR_MS) }) : range;
  const fine = minus(expired, hours && !isFinest && fits(grid, HOUR_MS) ? [bucketsWithin(kept, HOUR_MS)] : []);
  const withMinutes = minus(fine, await lostSpans(sensor, '1m', '1h', fine));
  const spans = { '1h': minus(expired, withMinutes), '1m': await lostSpans(sensor, 'raw', '1m', withMinutes) };
  const tiers = minus(all, [...spans['1h'], ...spans['1m']]).map(
    (span): Tier => ({ level: 'raw', range: rangeWithin(rangeOf(span), range), cut: [] }),
  );
  for (const level of ['1h', '1m'] as const) {
    const bucketMs = ROLLUP_BUCKET_MS[level];
    const [around, within] = [bucketsAround(range, bucketMs), bucketsWithin(range, bucketMs)];
    for (const span of spans[level]) {
      const [fromMs, toMs] = [Math.max(span[0], around[0]), Math.min(span[1], around[1])];
      const cut = minus([[fromMs, toMs]], fits(grid, bucketMs) ? [within] : []);
      if (fromMs < toMs) tiers.push({ level, range: rangeOf([fromMs, toMs]), cut });
    }
  }
  return tiers
    .filter((tier) => tier.range.fromNs <= tier.range.toNs)
    .sort((a, b) => Number(a.range.fromNs - b.range.fromNs));
}

/**
 * The parts of `spans` in which level `fine` counts fewer readings than level `coarse`. To return fewer spans, a span may also include
 * buckets that are empty at both levels.
 */
async function lostSpans({ levels, metric }: Sensor, fine: Level, coarse: RollupLevel, spans: Span[]): Promise<Span[]> {
  const bucketMs = ROLLUP_BUCKET_MS[coarse];
  const countsIn = async (level: Level, span: Span): Promise<Map<number, number>> => {
    const call = level === 'raw' ? (['count', metric] as const) : (['sum', rollupField(metric, 'count')] as const);
    const range = rangeOf(span);
    const [windows = []] = (await levels[level]?.fold([call], range, { lengthNs: nsOf(bucketMs), offsetNs: 0n })) ?? [];
    return new Map(windows.map(({ window, value }) => [window * bucketMs, Number(value)]));
  };
  const lost: Span[] = [];
  for (const [fromMs, toMs] of spans) {
    const own = await countsIn(fine, [fromMs, toMs]);
    const other = await countsIn(coarse, [[...own.keys()].reduce((a, b) => Math.min(a, b), toMs), toMs]);
    let sinceMs: number | undefined = fromMs;
    for (const atMs of Float64Array.from([...own.keys(), ...other.keys()]).sort()) {
      const isLost = (own.get(atMs) ?? 0) < (other.get(atMs) ?? 0);
      if (!isLost && sinceMs !== undefined && sinceMs < atMs) lost.push([sinceMs, atMs]);
      sinceMs = isLost ? (sinceMs ?? atMs) : undefined;
    }
    if (sinceMs !== undefined) lost.push([sinceMs, toMs]);
  }
  return lost;
}
