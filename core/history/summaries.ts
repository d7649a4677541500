import { bucketStart, DAY_MS, HOUR_MS } from '../base/time/index.ts';
import { STEP_PARTS } from '../clients/store-client/index.ts';
import { ROLLUP_BUCKET_MS, ROLLUP_LEVELS, type RollupLevel, rollupField } from '../protocol/index.ts';
import type { Summary } from './aggregate.ts';
import { holesIn } from './holes.ts';
import { ALL_TIME, clipped, type TimeRange } from './selection.ts';
import type { FieldRow, PackedRow, Scan, Source, SurveySource } from './source.ts';

export interface FieldRange extends TimeRange {
  device: string;
  field: string;
}
type Tier = FieldRange & { level?: RollupLevel | undefined };

/** The length of the first chunk of an open-ended range. Such a range is read in growing chunks, since the caller may stop early. */
const FIRST_PART_MS = 32 * DAY_MS;

const levelsOf = (source: Source): RollupLevel[] => (source.hasRollups ? ROLLUP_LEVELS : []);
const widthOf = ({ level }: Tier): number => (level ? ROLLUP_BUCKET_MS[level] : 0);
const scanOf = (tier: Tier): Scan => ({
  ...tier,
  fields: tier.level ? STEP_PARTS.map((part) => rollupField(tier.field, part)) : [tier.field],
});

/** A field's history, oldest first, each time from the finest data that is left. With `stepMs`, the store may aggregate readings. */
export function summariesOf(source: Source, range: FieldRange, stepMs?: number): AsyncGenerator<Summary[]> {
  return summaryReader(source, range)(range, stepMs);
}

/**
 * Like `summariesOf`, for many ranges of one field. Finding a range's tiers (raw readings or rollups) takes several queries, so a range
 * within the previous one reuses them.
 */
export function summaryReader(source: Source, { device, field }: FieldRange) {
  let known: (TimeRange & { tiers: Tier[] }) | undefined;
  return async function* (range: TimeRange, stepMs?: number): AsyncGenerator<Summary[]> {
    const series = { ...range, device, field };
    if (known === undefined || range.fromMs < known.fromMs || range.toMs > known.toMs) {
      const tiers = await tiersOf(source, series);
      known = range.toMs < ALL_TIME.toMs ? { ...range, tiers: await filled(source, tiers, range) } : undefined;
      if (known === undefined) return yield* readTiers(filledInParts(source, tiers, series), range, stepMs);
    }
    yield* readTiers(known.tiers, range, stepMs);
  };
  async function* readTiers(tiers: Tier[] | AsyncIterable<Tier>, range: TimeRange, stepMs?: number) {
    for await (const tier of tiers) {
      const fromMs = Math.max(tier.fromMs, bucketStart(range.fromMs, tier.level ? ROLLUP_BUCKET_MS[tier.level] : 1));
      for await (const page of read(source, { ...tier, fromMs, toMs: Math.min(tier.toMs, range.toMs) }, stepMs))
        yield source.omits ? page.filter((summary) => !source.omits?.(summary)) : page;
    }
  }
}

/**
 * A field's history, summarized by UTC day. A summary's `widthMs` is the resolution of the data behind it: 0 for raw readings, or else the
 * rollups' bucket width. A day that is stored in several resolutions has a summary for each.
 */
export async function daysOf(
  source: SurveySource,
  device: string,
  field: string,
  range: TimeRange = ALL_TIME,
): Promise<Summary[]> {
  const readDays = async (tiers: Tier[]): Promise<Summary[]> => {
    const days: Summary[] = [];
    for (const tier of tiers) {
      for await (const rows of source.days(scanOf({ ...tier, toMs: Math.min(tier.toMs, range.toMs) })))
        days.push(...summariesIn(rows, widthOf(tier)));
    }
    return days;
  };
  const tiers = await tiersOf(source, { device, field, ...range });
  const days = await readDays(tiers);
  const whole = await filled(source, tiers, range, days);
  return whole === tiers ? days : readDays(whole);
}

/** The time of the range's first reading or rollup. */
export async function historyStartMs(source: Source, range: FieldRange): Promise<number | undefined> {
  let firstMs: number | undefined;
  for (const level of [undefined, ...levelsOf(source)])
    firstMs = (await source.firstMs(scanOf({ ...range, level, toMs: firstMs ?? range.toMs }))) ?? firstMs;
  return firstMs;
}

/** Whether readings in the range are left only as rollups. */
export async function hasExpired(source: Source, scan: Scan): Promise<boolean> {
  if (!source.hasRollups) return false;
  const rawMs = await source.firstMs({ ...scan, fromMs: bucketStart(scan.fromMs, HOUR_MS), toMs: ALL_TIME.toMs });
  const fields = scan.fields.map((field) => rollupField(field, 'count'));
  for (const level of ROLLUP_LEVELS) {
    const start = (timeMs: number): number => bucketStart(timeMs, ROLLUP_BUCKET_MS[level]);
    const range = { fromMs: start(scan.fromMs), toMs: Math.min(scan.toMs, start(rawMs ?? ALL_TIME.toMs)) };
    if ((await source.firstMs({ ...scan, ...range, fields, level })) !== undefined) return true;
  }
  for (const field of scan.fields) if ((await holesOf(source, { ...scan, field })).length > 0) return true;
  return false;
}

function holesOf(source: Source, tier: Tier, days?: Summary[]): Promise<TimeRange[]> {
  const counts = days
    ?.filter(({ widthMs }) => widthMs === widthOf(tier))
    .map((day) => [day.timeMs, day.count] as const);
  return holesIn(source, scanOf(tier), scanOf({ ...tier, level: '1h' }), counts && new Map(counts));
}

/**
 * Switches to the next coarser rollups for each hole, a stretch within a tier whose data has expired. Without holes, returns `tiers`
 * itself. Passing `days`, the daily summaries of `tiers`, saves querying their counts again.
 */
async function filled(source: Source, tiers: Tier[], range: TimeRange, days?: Summary[]): Promise<Tier[]> {
  for (const [at, level] of levelsOf(source).entries()) {
    const finer = partsIn(tiers, range).filter((tier) => tier.level === ROLLUP_LEVELS[at - 1]);
    for (const tier of finer) {
      for (const hole of await holesOf(source, tier, days)) {
        const before = partsIn(tiers, { ...ALL_TIME, toMs: hole.fromMs });
        tiers = [...before, { ...tier, ...hole, level }, ...partsIn(tiers, { ...ALL_TIME, fromMs: hole.toMs })];
      }
    }
  }
  return tiers;
}

async function* filledInParts(source: Source, tiers: Tier[], range: FieldRange): AsyncGenerator<Tier> {
  for (let [fromMs, spanMs] = [bucketStart(range.fromMs, HOUR_MS), FIRST_PART_MS]; ; spanMs *= 4) {
    const nextMs = source.hasRollups ? await source.firstMs(scanOf({ ...range, fromMs, level: '1h' })) : undefined;
    if (nextMs === undefined) return yield* partsIn(tiers, { ...range, fromMs });
    const toMs = bucketStart(nextMs + spanMs, DAY_MS);
    // Starts the search a day early, because `holesIn` ignores a hole of only one hour. A longer hole that reaches just one hour past
    // `fromMs` would otherwise be missed.
    yield* partsIn(await filled(source, tiers, { fromMs: fromMs - DAY_MS, toMs }), { fromMs, toMs });
    fromMs = toMs;
  }
}

const partsIn = (tiers: Tier[], range: TimeRange): Tier[] =>
  tiers.map((tier) => clipped(tier, range)).filter(({ fromMs, toMs }) => fromMs < toMs);

/** Splits the time from the range's first hour on into hour rollups, minute rollups and raw readings, which expire in reverse order. */
async function tiersOf(source: Source, range: FieldRange): Promise<Tier[]> {
  const all = { ...range, fromMs: bucketStart(range.fromMs, HOUR_MS), toMs: ALL_TIME.toMs };
  let tiers: Tier[] = [all];
  if (source.hasRollups) {
    // Fast path: if the first hour has as many raw readings as its rollup counts, they have not expired, so use raw readings from there on.
    const hour = { fromMs: all.fromMs, toMs: all.fromMs + HOUR_MS };
    const count = await countIn(source, [{ ...all, level: '1h' }], hour);
    if (count > 0 && count === (await countIn(source, tiers, hour))) return tiers;
  }
  let firstMs: number | undefined;
  for (const level of levelsOf(source)) {
    firstMs = (await source.firstMs(scanOf(tiers[0] as Tier))) ?? firstMs;
    const fromMs = bucketStart(firstMs ?? all.toMs, ROLLUP_BUCKET_MS[level]);
    const edge = { fromMs, toMs: fromMs + ROLLUP_BUCKET_MS[level] };
    // Retention may have removed the start of the bucket in which the finer data begins. Its rollup then counts more.
    const isCut = (await countIn(source, [{ ...all, level }], edge)) > (await countIn(source, tiers, edge));
    const toMs = isCut ? edge.toMs : edge.fromMs;
    tiers = [{ ...all, level, toMs }, ...tiers.map((tier) => ({ ...tier, fromMs: Math.max(tier.fromMs, toMs) }))];
  }
  return tiers;
}

async function countIn(source: Source, tiers: Tier[], { fromMs, toMs }: TimeRange): Promise<number> {
  let total = 0;
  for (const tier of tiers) {
    const part = { ...tier, fromMs: Math.max(fromMs, tier.fromMs), toMs: Math.min(toMs, tier.toMs) };
    for await (const page of read(source, part)) for (const { count } of page) total += count;
  }
  return total;
}

async function* read(source: Source, tier: Tier, stepMs?: number): AsyncGenerator<Summary[]> {
  const steps = !tier.level && stepMs !== undefined ? source.steps?.(scanOf(tier), stepMs) : undefined;
  const widthMs = tier.level ? ROLLUP_BUCKET_MS[tier.level] : ((steps && stepMs) ?? 0);
  for await (const rows of steps ?? source.rows(scanOf(tier))) yield summariesIn(rows, widthMs);
}

function summariesIn(rows: FieldRow[], widthMs: number): Summary[] {
  return (rows as [number, number, ...number[]][]).map((row) => {
    const { 0: timeMs, 1: min } = row;
    const { steady } = row as PackedRow;
    if (steady) return { timeMs, widthMs, min, max: min, sum: min, count: steady.values.length, last: min, steady };
    if (row.length === 2) return { timeMs, widthMs, min, max: min, sum: min, count: 1, last: min };
    const { 2: max = min, 3: sum = min, 4: count = 1, 5: last = max, 6: peakCount = 0 } = row;
    if (peakCount > 0 && widthMs > 0) return { timeMs, widthMs, min, max, sum, count, last, peakCount };
    return { timeMs, widthMs, min, max, sum, count, last };
  });
}
