import { HOUR_MS, MINUTE_MS } from '../../../core/base/time/units.ts';
import {
  ALL_TIME,
  eachStretch,
  exportMeans,
  type FieldRange,
  hasExpired,
  periodsOf,
  type Source,
  summariesOf,
  type TimeRange,
} from '../../../core/history/index.ts';
import { minuteAt } from '../../../core/history/report/calendar.ts';
import type { Band, CheckedLimit, Day, Excursion, Limit, Section } from '../../../core/history/report/types.ts';
import type { Conversion } from '../../../core/protocol/units/index.ts';
import { type IsError, withoutErrors } from './error-values.ts';

/** Enough for a month of readings every 10 s. With more readings, limits are checked against one-minute summaries. */
const EXACT_READINGS_MAX = 270_000;
const EXCURSIONS_MAX = 2_000;
/**
 * A longer pause between two readings is reported as a gap in the data, even if such pauses are regular. For a sensor that always reports
 * rarely, `sectionOf` raises the limit to 1.5 times the mean interval on the day with the most readings.
 */
const PAUSE_MS_MAX = 2 * HOUR_MS;

/** The limits are in the stored unit. */
type Series = FieldRange & { label: string; limits: Limit[]; unit: Conversion; isError?: IsError };
type History = { source: Source; timeZone: string; nowMs: number };

/** One metric's part of a report. Rejects with the store's error. */
export async function sectionOf(series: Series, stored: History): Promise<Section> {
  const { field: metric, label, unit } = series;
  const storedDays = await daysOf(series, stored);
  const counts = storedDays.map(({ figures }) => figures?.count ?? 0);
  const stepMs = counts.reduce((sum, count) => sum + count) > EXACT_READINGS_MAX ? MINUTE_MS : undefined;
  const cleaned = await withoutErrors(stored.source, series, storedDays, stepMs);
  const history = { ...stored, source: cleaned?.source ?? stored.source };
  const days = cleaned ? await daysOf(series, history) : storedDays;
  const pauseMsMax = Math.max(PAUSE_MS_MAX, (1.5 * 24 * HOUR_MS) / Math.max(1, ...counts));
  const checks = series.limits.map((limit) => limitCheck(limit, unit));
  const [gaps, bands] = [[] as TimeRange[], [] as Band[]];
  const summarizedUntilMs = new Map<number, number>();
  let [knownMs, pauseMs] = [series.fromMs, 5 * MINUTE_MS];
  await eachStretch([history.source, series, history.nowMs, stepMs], (span) => {
    const { min, max, widthMs } = span;
    if (span.toMs - span.fromMs <= pauseMsMax) pauseMs = span.toMs - span.fromMs;
    const fromMs = Math.max(span.fromMs, series.fromMs);
    const heldUntilMs = Math.min(span.toMs, series.toMs);
    const toMs = Math.min(heldUntilMs, span.fromMs + pauseMs);
    if (fromMs < heldUntilMs) for (const check of checks) check.add({ fromMs, toMs: heldUntilMs, min, max });
    if (fromMs >= toMs) return;
    if (fromMs > knownMs) gaps.push({ fromMs: knownMs, toMs: fromMs });
    const band = bands.at(-1);
    if (band === undefined || fromMs > knownMs || fromMs >= band.fromMs + HOUR_MS)
      bands.push({ fromMs, toMs, min, max });
    else {
      band.toMs = toMs;
      band.min = Math.min(band.min, min);
      band.max = Math.max(band.max, max);
    }
    if (widthMs > 0) summarizedUntilMs.set(widthMs, toMs);
    knownMs = Math.max(knownMs, toMs);
  });
  if (knownMs < series.toMs) gaps.push({ fromMs: knownMs, toMs: series.toMs });
  for (const day of days)
    for (const gap of gaps) day.gapMs += Math.max(0, Math.min(gap.toMs, day.toMs) - Math.max(gap.fromMs, day.fromMs));
  for (const band of bands) [band.min, band.max] = [unit.show(band.min), unit.show(band.max)];
  const caveats = await caveatsOf(series, stored, summarizedUntilMs);
  if (cleaned) caveats.push(cleaned.caveat);
  if (pauseMsMax > PAUSE_MS_MAX && bands.length > 0)
    caveats.push(`Readings are rare, at most ${Math.max(...counts)} a day. The values between them are unknown.`);
  return { metric, label, unit: unit.symbol, days, limits: checks.map(({ result }) => result), gaps, bands, caveats };
}

/** Lists every day of the range, with the minimum, mean, maximum and count of its readings as in `lattice data export --every 1d`. */
async function daysOf(series: Series, { source, timeZone, nowMs }: History): Promise<Day[]> {
  const [periods, { show }] = [periodsOf('1d', timeZone), series.unit];
  const found = new Map<number, Day['figures']>();
  for await (const { fromMs, min, mean, max, count, notes } of exportMeans(source, series, periods, nowMs))
    found.set(fromMs, {
      min: show(min),
      mean: show(mean),
      max: show(max),
      count,
      isEstimated: notes.includes('estimated'),
    });
  const days: Day[] = [];
  for (let day = periods.at(series.fromMs); day.fromMs < series.toMs; day = periods.at(day.toMs))
    days.push({ ...day, figures: found.get(day.fromMs), gapMs: 0 });
  return days;
}

/**
 * Collects the excursions: the periods in which values were beyond one limit. When computed from raw readings rather than summaries, their
 * total duration matches that of `lattice data export --above`.
 */
function limitCheck(limit: Limit, unit: Conversion): { result: CheckedLimit; add(stretch: Band): void } {
  const result: CheckedLimit = { ...limit, value: unit.field(limit.value), excursions: [], count: 0, totalMs: 0 };
  const isUpper = limit.operator.startsWith('>');
  const isBeyond = (value: number): boolean =>
    value === limit.value ? limit.operator.endsWith('=') : value > limit.value === isUpper;
  let open: Excursion | undefined;
  const add = ({ fromMs, toMs, min, max }: Band): void => {
    const worst = isUpper ? max : min;
    if (!isBeyond(worst)) return;
    if (open === undefined || fromMs > open.toMs) {
      open = { fromMs, toMs: fromMs, peak: unit.show(worst), isEstimated: false };
      if (result.count++ < EXCURSIONS_MAX) result.excursions.push(open);
    }
    result.totalMs += toMs - open.toMs;
    open.toMs = toMs;
    open.peak = Math[isUpper ? 'max' : 'min'](open.peak, unit.show(worst));
    open.isEstimated ||= !isBeyond(isUpper ? min : max);
  };
  const addDuring = (stretch: Band): void => {
    for (const [from, to] of limit.during ?? []) {
      const [fromMs, toMs] = [Math.max(from, stretch.fromMs), Math.min(to, stretch.toMs)];
      if (fromMs < toMs) add({ ...stretch, fromMs, toMs });
    }
  };
  return { result, add: limit.during ? addDuring : add };
}

async function caveatsOf(series: Series, { source, timeZone }: History, summarizedUntilMs: Map<number, number>) {
  const isExpired = await hasExpired(source, { ...series, fields: [series.field] });
  const caveats = Array.from(summarizedUntilMs, ([widthMs, untilMs]) => {
    const [step, hidden] =
      widthMs > MINUTE_MS ? ['hour', ', and a gap shorter than two hours may be missing'] : ['minute', ''];
    const cause = isExpired
      ? 'The single readings are no longer kept'
      : 'There are too many readings to check one by one';
    return `${cause}. Until ${minuteAt(untilMs, timeZone)}, times are known only to the ${step}${hidden}.`;
  });
  for await (const [first] of summariesOf(source, { ...series, ...ALL_TIME })) {
    if (first === undefined) continue;
    if (first.timeMs > series.fromMs)
      caveats.push(
        `The stored history begins ${minuteAt(first.timeMs, timeZone)}. Earlier readings were never taken, or are no longer kept.`,
      );
    break;
  }
  return caveats;
}
