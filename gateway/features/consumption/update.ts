/*
 * Keeps one counter's stored consumption equal to what `lattice data consumption` computes, in a store that does not record its changes. To
 * detect changes, it stores a checksum of each day's readings and of the counter's settings. Checksums are written last, so an interrupted
 * update is repeated.
 */
import { crc32 } from 'node:zlib';
import { bucketStart, MINUTE_MS, type Span, union } from '../../../core/base/time/index.ts';
import {
  ALL_TIME,
  type ConsumptionQuery,
  clipped,
  consumptionOf,
  daysOf,
  type Era,
  isMoving,
  meterMeaningOf,
  periodsOf,
  REACH_DAYS,
  rulesVersionOf,
  type Summary,
  sourceWithin,
  type TimeRange,
  widened,
} from '../../../core/history/index.ts';
import { AMOUNTS, INPUTS, rounded, type Slots, type Tags, type Target } from './targets.ts';

const PAGE_SLOTS = 2_000;
/** Replaces the checksum of a day that must be computed again. */
const UNVERIFIED = -1;

export interface Meter {
  tags: Tags;
  /** Undefined for a stored series whose metric is no longer a counter under this name and unit. */
  query?: Omit<ConsumptionQuery, keyof TimeRange> & { eras?: Era[] | undefined };
  /** When a user last changed the metric's settings. */
  changedMs?: number | undefined;
}

/** Resolves with the number of quarter hours that changed. */
export async function updateMeter(target: Target, meter: Meter): Promise<number> {
  const { tags, query } = meter;
  if (query === undefined && target.drop !== undefined) {
    for (const table of [INPUTS, AMOUNTS]) await target.drop(table, tags);
    return 0;
  }
  const days = query ? await daysOf(target.source, query.device, query.field) : [];
  const kept = { ...ALL_TIME, fromMs: Math.max(ALL_TIME.fromMs, target.keptFromMs ?? ALL_TIME.fromMs) };
  const checksums: Slots = new Map();
  // A volatile store may lose acknowledged writes, so its days are not marked UNVERIFIED before an update. Instead, its checksums include
  // the time of the last change of settings, so that changing a setting and changing it back still causes a recomputation.
  const ofSettings = crc32(JSON.stringify([rulesVersionOf(query?.kind), query, target.isVolatile && meter.changedMs]));
  for (const [at, day] of days.entries()) {
    if (day.timeMs < kept.fromMs) continue;
    // A day is recomputed when its checksum changes. If the meter has not advanced on its latest day, repeats of the same value should not
    // cause that, so the checksum omits their count and sum. It uses the first reading after local midnight instead, to notice a new day.
    const isIdle = query && at === days.length - 1 && !isMoving(days, at, query);
    const size = isIdle ? [await firstAfterMidnight(target, query, day)] : [day.count, Number(day.sum).toPrecision(12)];
    const text = [day.widthMs, day.min, day.max, day.last, ...size].join();
    checksums.set(day.timeMs, { checksum: crc32(text, checksums.get(day.timeMs)?.['checksum'] ?? ofSettings) });
  }
  const stored = await target.read(INPUTS, tags, kept);
  const changed = [...new Set([...checksums.keys(), ...stored.keys()])].filter(
    (ms) => (checksums.get(ms)?.['checksum'] ?? 0) !== (stored.get(ms)?.['checksum'] ?? 0),
  );
  if (changed.length === 0) return 0;
  // Invalidates the stored checksums before rewriting the consumption. Otherwise, if this update were interrupted and the readings were
  // then changed back, the old checksums would match again, and the partly rewritten consumption would never be corrected.
  if (!target.isVolatile && changed.some((ms) => ms !== days.at(-1)?.timeMs)) {
    for (const ms of changed) stored.set(ms, { checksum: UNVERIFIED });
    await target.replace(INPUTS, tags, kept, stored);
  }
  const moving = [...new Set(days.filter((_, at) => isMoving(days, at, query)).map(({ timeMs }) => timeMs))];
  const spans = changed.map((dayMs): Span => {
    const before = moving.findLastIndex((ms) => ms < dayMs);
    const range = {
      fromMs: Math.max(kept.fromMs, moving[before - REACH_DAYS + 1] ?? kept.fromMs),
      toMs: moving[before + REACH_DAYS + 2] ?? ALL_TIME.toMs,
    };
    const { fromMs, toMs } = widened(range, query?.periods);
    return [fromMs, toMs];
  });
  let count = 0;
  for (const [fromMs, toMs] of union(spans, [])) {
    for await (const [range, slots] of pagesOf(target, meter, { fromMs, toMs })) {
      const written = await target.replace(AMOUNTS, tags, range, slots);
      count += written.length;
      if (target.isVolatile)
        for (const ms of written) checksums.set(bucketStart(ms, INPUTS.slotMs), { checksum: UNVERIFIED });
    }
  }
  await target.replace(INPUTS, tags, kept, checksums);
  return count;
}

/** The time of the first reading after the site's midnight that follows the start of a UTC day. */
function firstAfterMidnight(
  { source }: Target,
  query: Required<Meter>['query'],
  day: Summary,
): Promise<number | undefined> {
  const { device, field, periods } = query;
  return source.firstMs({ ...ALL_TIME, device, fields: [field], fromMs: periods.at(day.timeMs - 1).toMs + 1 });
}

async function* daysIn(source: Target['source'], query: ConsumptionQuery, eras?: Era[]) {
  if (eras === undefined) return yield* consumptionOf(source, query);
  for (const era of eras) {
    const periods = periodsOf('1d', era.timeZone);
    const range = clipped(widened(query, periods), widened(era, periods));
    const own = {
      ...query,
      ...era,
      kwPerUnit: undefined,
      ...meterMeaningOf(query.field, era.facts),
      ...range,
      periods,
    } as ConsumptionQuery;
    if (range.fromMs < range.toMs) yield* consumptionOf(sourceWithin(source, era), own);
  }
}

/**
 * Computes a meter's consumption per quarter hour, and yields it in pages, each a time range with its values. The pages cover all of
 * `range`, even times without consumption, so that writing them also clears outdated values.
 */
export async function* pagesOf(
  { source }: Target,
  { query }: Meter,
  range: TimeRange,
): AsyncGenerator<[TimeRange, Slots]> {
  const { slotMs } = AMOUNTS;
  const quarters = new Map<number, { amount: number; exported: number }>();
  const onShare = (fromMs: number, toMs: number, amount: number, endMs: number): void => {
    if (endMs - toMs > slotMs) put(bucketStart(fromMs, slotMs), 'minutes', Math.round((endMs - fromMs) / MINUTE_MS));
    for (let ms = bucketStart(fromMs, slotMs); ms < toMs || ms <= fromMs; ms += slotMs) {
      const share = toMs === fromMs ? 1 : (Math.min(toMs, ms + slotMs) - Math.max(fromMs, ms)) / (toMs - fromMs);
      const quarter = quarters.getOrInsertComputed(ms, () => ({ amount: 0, exported: 0 }));
      quarter.amount += amount * share;
      quarter.exported += Math.max(0, -amount * share);
    }
  };
  let { fromMs } = range;
  let slots: Slots = new Map();
  const put = (ms: number, field: string, value: number): unknown =>
    ms >= fromMs && ms < range.toMs && slots.set(ms, { ...slots.get(ms), [field]: value });
  for await (const day of query ? daysIn(source, { ...query, ...range, onShare }, query.eras) : []) {
    // Absurd readings can overflow, and no store takes an infinite value.
    const isKnown = day.amount !== null && Number.isFinite(day.amount + (day.exported ?? 0));
    if (!isKnown) put(day.fromMs, 'unknown', 1);
    if ([...day.notes].some((note) => note !== 'partial')) put(day.fromMs, 'doubtful', 1);
    for (const field of ['amount', 'exported'] as const) {
      if (!isKnown || day[field] === undefined) continue;
      // Rounds the running total, so that the rounding errors of a day do not add up.
      let total = 0;
      for (const [ms, { [field]: value }] of quarters) {
        put(ms, field, rounded((slots.get(ms)?.[field] ?? 0) + rounded(total + value) - rounded(total)));
        total += value;
      }
    }
    quarters.clear();
    // Does not yield `slots` near the start of an era (a change of the meter's unit, kind or time zone). The era's first day may overlap
    // this day, and both days' amounts must be added to the shared slots before those are written.
    const isShared = query?.eras?.some((era) => Math.abs(era.fromMs - day.toMs) < 2 * INPUTS.slotMs);
    if (slots.size < PAGE_SLOTS || isShared || day.toMs > range.toMs) continue;
    yield [{ fromMs, toMs: day.toMs }, slots];
    [fromMs, slots] = [day.toMs, new Map()];
  }
  if (fromMs < range.toMs) yield [{ fromMs, toMs: range.toMs }, slots];
}
