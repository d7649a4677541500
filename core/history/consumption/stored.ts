/*
 * A background job precomputes each meter's consumption and stores it by day. This module decides which stored days are still valid after
 * readings have changed. Both that job and queries use it.
 */
import { crc32 } from 'node:zlib';
import { bucketStart, DAY_MS, inBuckets, type Span, union } from '../../base/time/index.ts';
import type { WatchResponse } from '../../clients/store-client/index.ts';
import type { Summary } from '../aggregate.ts';
import { periodsOf, QUARTER_MS, widened } from '../periods.ts';
import { ALL_TIME, clipped, type TimeRange } from '../selection.ts';
import type { SurveySource } from '../source.ts';
import { daysOf, historyStartMs } from '../summaries.ts';
import type { Amount } from './amounts.ts';
import { type Days, decodeSteps, encodeSteps, joinDays, packDays } from './day-steps.ts';
import { type ConsumptionQuery, type MeterEnd, stepsOf } from './index.ts';
import { WINDOW } from './window.ts';

/** Raise this when the rules of consumption or their stored form change, so that existing history is recomputed. */
export const RULES_VERSION = 1;
/** Amounts and totals are one version ahead, since only their rules have changed. */
export const rulesVersionOf = (kind?: string): number => RULES_VERSION + Number(kind === 'amount' || kind === 'total');
/**
 * A changed reading can affect the computed consumption this many days before and after it, not counting days on which the meter was idle.
 * That is enough for both the time span and the minimum number of readings of a `WINDOW`.
 */
export const REACH_DAYS = Math.max(WINDOW.spanMs / DAY_MS, WINDOW.readingsMin) + 1;
/** An approximate query does not use the stored days if it would have to recompute a longer span than this from raw readings. */
const EXACT_MS_MAX = 70 * DAY_MS;

/** A query without a time range. `periods` must be the site's calendar days. */
export type MeterQuery = Omit<ConsumptionQuery, keyof TimeRange>;

/** How far one meter's consumption has been precomputed. It is saved in the store, which returns it as `WatchResponse.state`. */
export interface MeterState {
  settings: number;
  /** The days whose stored consumption is outdated or missing, and must be computed. */
  pending: Span[];
  /**
   * The last, unfinished day: its start (`dayMs`), its encoded consumption so far (`steps`), and the state from which counting resumes
   * (`tail`). They are kept together to be saved atomically.
   */
  open?: { tail: NonNullable<MeterEnd['tail']>; dayMs: number; steps: string } | undefined;
  /** Used when `open` is absent: the meter had no readings from this time on. */
  endMs?: number | undefined;
}

export interface StoredMeter extends WatchResponse {
  /** Each day's consumption in the format of `encodeSteps`, keyed by the time at which the day starts. */
  days: Map<number, string>;
}

function settingsOf({ kind, kwPerUnit, isGuess, timeZone, calibrations = [] }: MeterQuery): number {
  return crc32(JSON.stringify([rulesVersionOf(kind), kwPerUnit ?? kind, isGuess === true, timeZone, calibrations]));
}

export function isMoving(days: readonly Summary[], at: number, { kind, kwPerUnit }: Partial<MeterQuery> = {}): boolean {
  const { min, max } = days[at] as Summary;
  return kwPerUnit !== undefined || min !== max || max !== (kind === 'amount' ? 0 : days[at - 1]?.last);
}

/** How far back (-1) or forward (1) a changed reading at `atMs` can affect consumption, rounded outwards to midnight. */
export async function reachOf(source: SurveySource, query: MeterQuery, atMs: number, side: -1 | 1): Promise<number> {
  const [dayMs, endMs] = [bucketStart(atMs, DAY_MS), side < 0 ? ALL_TIME.fromMs : ALL_TIME.toMs];
  for (let spanMs = (REACH_DAYS + 3) * DAY_MS; ; spanMs *= 4) {
    const farMs = dayMs + side * spanMs;
    const range = clipped({ fromMs: Math.min(dayMs, farMs), toMs: Math.max(dayMs, farMs) }, ALL_TIME);
    const days = range.fromMs < range.toMs ? await daysOf(source, query.device, query.field, range) : [];
    const moving = new Set(days.filter((_, at) => at > 0 && isMoving(days, at, query)).map(({ timeMs }) => timeMs));
    const foundMs = [...moving].at(side * REACH_DAYS);
    if (foundMs !== undefined) return query.periods.at(foundMs)[side < 0 ? 'fromMs' : 'toMs'];
    const beyond = clipped({ ...query, ...ALL_TIME, [side < 0 ? 'toMs' : 'fromMs']: farMs }, ALL_TIME);
    if ((await historyStartMs(source, beyond)) === undefined) return endMs;
  }
}

/**
 * Wraps `source` to hide readings from `endMs` on, which arrived after the store made this report of changed readings (`WatchResponse`).
 * The next report will list them as changes. If they had been counted already, they would look like changes to counted history, and force a
 * recomputation.
 */
export function asTaken(source: SurveySource, { endMs = ALL_TIME.toMs }: WatchResponse): SurveySource {
  return { ...source, rows: (scan) => source.rows(scan.level ? scan : { ...scan, toMs: Math.min(scan.toMs, endMs) }) };
}

export async function isSilentFrom(source: SurveySource, query: MeterQuery, fromMs?: number): Promise<boolean> {
  return fromMs !== undefined && (await historyStartMs(source, { ...query, ...ALL_TIME, fromMs })) === undefined;
}

function openOf({ tail }: MeterEnd, days: Days, { periods }: MeterQuery): MeterState['open'] {
  if (tail === undefined) return undefined;
  const dayMs = periods.at(tail.lastMs).fromMs;
  return { tail, dayMs, steps: encodeSteps(dayMs, days.get(dayMs) ?? []) };
}

/**
 * Brings a meter's saved state up to date. New readings are appended if possible, and the days that other changes affect are marked as
 * pending. The returned `days` start with the day that was unfinished before.
 */
export async function catchUp(source: SurveySource, query: MeterQuery, watch: WatchResponse) {
  const [saved, settings] = [JSON.parse(watch.state ?? '{}') as MeterState, settingsOf(query)];
  const days: Days = new Map();
  const state: MeterState =
    saved.settings === settings ? saved : { settings, pending: [[ALL_TIME.fromMs, ALL_TIME.toMs]] };
  const invalidate = async (spans: Span[]): Promise<void> => {
    for (const [fromMs, toMs] of union(inBuckets(spans, DAY_MS), [], 8)) {
      const reach: Span = [await reachOf(source, query, fromMs, -1), await reachOf(source, query, toMs - 1, 1)];
      state.pending = union(state.pending, [reach]);
    }
  };
  if (state !== saved) return { state, days };
  const { open } = state;
  const lastMs = open?.tail.lastMs ?? Number.POSITIVE_INFINITY;
  // The store records changed time ranges per device, not per metric. If this metric has stopped reporting, and has no readings from the
  // first change on, the changes belong to the device's other metrics and are ignored.
  const [silentMs, fromMs] = [open ? lastMs + DAY_MS : state.endMs, watch.changed[0]?.[0]];
  const isSilent = Number(fromMs) >= Number(silentMs) && (await isSilentFrom(source, query, fromMs));
  const changed = isSilent ? [] : watch.changed;
  if (changed.length > 0) state.endMs = undefined;
  const [late, fresh] = [changed.filter(([ms]) => ms <= lastMs), changed.filter(([ms]) => ms > lastMs)];
  await invalidate(late);
  if (open === undefined) return { state, days };
  // `open.tail`, the state from which counting resumes, depends on the readings up to two `WINDOW`s before `lastMs`. Discard it if any of
  // those may have changed.
  const isTouched = late.length > 0 && Number(state.pending.at(-1)?.[1]) > lastMs - REACH_DAYS * DAY_MS;
  const end: MeterEnd = { tail: isTouched ? undefined : open.tail };
  days.set(open.dayMs, decodeSteps(open.dayMs, open.steps));
  const whole = { ...query, ...ALL_TIME };
  if (end.tail && fresh.length > 0) await packDays(stepsOf(asTaken(source, watch), whole, end), whole, days);
  state.open = openOf(end, days, query);
  if (state.open !== undefined) return { state, days };
  await invalidate([[lastMs, ALL_TIME.toMs]]);
  return { state, days: new Map() as Days };
}

/**
 * Computes the consumption of the days in `range` from their readings. With `wantsTail`, it also returns `open`, the state from which
 * counting can resume; `range` must then have no end.
 */
export async function computeDays(source: SurveySource, query: MeterQuery, range: TimeRange, wantsTail = false) {
  const [whole, end] = [{ ...query, ...range }, wantsTail ? ({} as MeterEnd) : undefined];
  if ((await historyStartMs(source, { ...whole, fromMs: ALL_TIME.fromMs })) === undefined)
    return { days: new Map() as Days };
  const readFromMs = await reachOf(source, query, range.fromMs, -1);
  const days = await packDays(stepsOf(source, { ...whole, readFromMs }, end), whole);
  return { days, open: end?.tail && end.tail.lastMs >= range.fromMs ? openOf(end, days, query) : undefined };
}

/**
 * The time of the last reading that the precomputed consumption includes. Undefined if the saved state has no such time, or if any reading
 * up to that time has changed since.
 */
export function lastCountedMs({ state = '{}', changed }: WatchResponse): number | undefined {
  const lastMs = (JSON.parse(state) as MeterState).open?.tail.lastMs;
  return changed.every(([fromMs]) => fromMs > Number(lastMs)) ? lastMs : undefined;
}

/** Caches the result of `catchUp`, so that queries that use the same `StoredMeter` scan its newest readings only once. */
const updates = new WeakMap<StoredMeter, ReturnType<typeof catchUp>>();

/**
 * The consumption between the query's readings. It comes from the precomputed days, or from the readings for days that are outdated or
 * missing. Undefined if the precomputed days cannot give exact figures. `edgesMs` are times, besides the period boundaries, at which the
 * caller must be able to split the consumption.
 */
export async function storedSteps(
  source: SurveySource,
  query: ConsumptionQuery,
  read: (range: TimeRange) => Promise<StoredMeter | undefined>,
  edgesMs: readonly number[] = [],
): Promise<Amount[] | undefined> {
  const daily = { ...query, periods: periodsOf('1d', query.timeZone), approximate: false };
  const range = widened(query, daily.periods);
  const cutsMs = [query.periods.stepMs, ...edgesMs.filter((ms) => ms > range.fromMs && ms < range.toMs)];
  const stored = cutsMs.every((ms) => ms % QUARTER_MS === 0) ? await read(range) : undefined;
  const saved = JSON.parse(stored?.state ?? '{}') as MeterState;
  if (stored === undefined || saved.settings !== settingsOf(query)) return undefined;
  const { keptFromMs = ALL_TIME.fromMs } = stored;
  const tail = saved.open?.tail;
  const changed = union(stored.changed, tail && 'isUnproven' in tail ? [[tail.lastMs, tail.lastMs + 1]] : []);
  const update = updates.getOrInsertComputed(stored, () => catchUp(source, daily, { ...stored, changed }));
  const { state, days: newest } = await update;
  const days = new Map(newest);
  const missing = union(state.pending, [[ALL_TIME.fromMs, keptFromMs]])
    .map(([fromMs, toMs]) => clipped({ fromMs, toMs }, range))
    .flatMap((part) => (part.fromMs < part.toMs ? widened(part, daily.periods) : []));
  if (query.approximate && missing.some(({ fromMs, toMs }) => toMs - fromMs > EXACT_MS_MAX)) return undefined;
  for (const [ms, text] of stored.days)
    if (ms >= range.fromMs && ms < Math.min(range.toMs, saved.open?.dayMs ?? range.toMs))
      days.set(ms, decodeSteps(ms, text));
  for (const ms of days.keys())
    if (ms < range.fromMs || ms >= range.toMs || missing.some((one) => ms >= one.fromMs && ms < one.toMs))
      days.delete(ms);
  for (const part of missing) for (const day of (await computeDays(source, daily, part)).days) days.set(...day);
  return joinDays(days, query);
}
