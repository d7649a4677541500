/*
 * A tail is a small summary of a meter's recent readings (its window), from which counting resumes without fetching them again. The result
 * is exact as long as new readings cannot reclassify earlier ones, for example as glitches, and each new change of value is clearly of the
 * usual size. Otherwise the window must be fetched again. See docs/design/counters.md.
 */

import { DAY_MS } from '../../base/time/units.ts';
import type { Periods } from '../periods.ts';
import { LEAP, type Outlook } from './glitches.ts';
import { isAboveDoubt, netFallMax } from './kind-check.ts';
import { isFinal, STEEP } from './steps.ts';
import type { Usage } from './window.ts';
import { isInWindow, type Point, type Sample, WINDOW } from './window.ts';

const STRETCH_POINTS = WINDOW.readingsMax / 10;

/**
 * Summarizes consecutive readings by the sum and the three largest of the changes between them. Resets, glitches and other changes that
 * have a note count as 0.
 */
interface Stretch {
  fromMs: number;
  points: number;
  sum: number;
  largest: number[];
}

export interface CounterOptions {
  /** For a total that restarts every day: the site's days. */
  days?: Pick<Periods, 'at'> | undefined;
  isNet?: boolean | undefined;
  /** The calibration factor by which the meter's raw values were multiplied. Needed to find the value at which it rolls over. */
  scale?: number | undefined;
}

/** A summary of a meter's recent readings, from which counting its consumption can resume. It can be stored as JSON. */
export interface Tail extends Pick<Usage, 'note' | 'verdict'> {
  lastMs: number;
  value: number;
  /** When the meter reached `value`. */
  sinceMs: number;
  /** The time from the previous reading to `lastMs`. If the value has not changed, it is measured from `sinceMs` instead. */
  spacingMs: number;
  /** The tail expires at this time: a later reading requires reading the window again. */
  untilMs: number;
  stepMax: number;
  /** The sum of further falls that a net meter may have before its readings must be read again; see `netFallMax`. */
  fallMax: number;
  /** Summaries of the recent changes between readings, used to decide whether a new change is of the usual size. */
  recent: Stretch[];
  /**
   * Set if future readings could still change the consumption already computed, but the meter's value has been constant for a day. Counting
   * may then resume only for readings of that same value, which are unlikely to change earlier results.
   */
  isUnproven?: boolean;
}

/** Summarizes a counter's points, whose last step is `last`. Undefined if counting cannot resume from a summary. */
export function tailOf(
  points: readonly Point[],
  last: Usage,
  outlook: Outlook,
  options: CounterOptions,
): Tail | undefined {
  const [end, isNet] = [points.length - 1, options.isNet === true];
  const { timeMs: lastMs, value } = points[end] as Point;
  const sinceMs = points[end - 1]?.value === value ? last.fromMs : lastMs;
  const untilMs = options.days?.at(lastMs).toMs ?? Number.MAX_VALUE;
  const tail: Tail = {
    lastMs,
    value,
    sinceMs,
    spacingMs: lastMs - last.fromMs,
    untilMs,
    stepMax: 0,
    fallMax: 0,
    recent: [],
  };
  const first = windowStart(points, end);
  // The check that the metric is a total (kind-check.ts) looks one `WINDOW` back from each point, so include the window before `first`.
  const around = points.slice(windowStart(points, first) - 1);
  const fallMax = isNet ? netFallMax(around) : 0;
  let isSettled = !outlook.isOpen && fallMax >= 0 && isAboveDoubt(around, isNet) && last.note === undefined;
  for (let at = first; isSettled && at <= end; at++) {
    const [from, to] = [points[at - 1] as Point, points[at] as Point];
    isSettled = isFinal(points, at, isNet);
    const size = isNet ? Math.abs(to.value - from.value) : Math.max(0, to.value - from.value);
    remember(tail.recent, from.timeMs, to.timeMs, to.note === undefined ? size : 0, 1);
  }
  if (isSettled) return { ...tail, fallMax, stepMax: end > WINDOW.readingsMin ? outlook.stepMax : 0 };
  const { note, verdict } = last;
  if (lastMs - sinceMs < DAY_MS) return undefined;
  return { ...tail, note, verdict, untilMs: Math.min(untilMs, lastMs + DAY_MS), isUnproven: true };
}

/**
 * Adds a new reading to `tail`, the summary of a meter's recent readings, and returns the consumption since the previous one. Undefined if
 * the summary has expired or the change is unusual; the caller must then recompute from the stored readings.
 */
export function appendTo(tail: Tail, { timeMs, value, factor }: Sample, isNet: boolean): Usage | undefined {
  const { lastMs, note, verdict } = tail;
  const amount = value - tail.value;
  if (timeMs >= tail.untilMs || (amount !== 0 && !isOrdinary(tail, amount, timeMs - lastMs, isNet))) return undefined;
  remember(tail.recent, lastMs, timeMs, Math.abs(amount), amount !== 0 || tail.sinceMs === lastMs ? 1 : 0);
  const isLate = isNet && timeMs - lastMs > 1.5 * tail.spacingMs;
  tail.spacingMs = timeMs - (amount === 0 ? tail.sinceMs : lastMs);
  tail.fallMax += Math.min(0, amount);
  tail.lastMs = timeMs;
  tail.value = value;
  if (amount !== 0) tail.sinceMs = timeMs;
  return { fromMs: lastMs, toMs: timeMs, amount, factor, note, verdict, isLate };
}

function isOrdinary(
  { value, stepMax, fallMax, recent }: Tail,
  change: number,
  spanMs: number,
  isNet: boolean,
): boolean {
  const size = Math.abs(change);
  if (!(size <= stepMax && -change <= fallMax)) return false;
  // A rise that more than doubles the value may end an earlier glitch (see `glitchAtFall`), so it is not ordinary.
  if (stepMax < Number.MAX_VALUE && size > Math.abs(value)) return false;
  const limit = isNet ? LEAP : STEEP;
  if (isNet && size > value / 4) return false;
  if (size <= limit * (recent[0]?.largest[2] ?? 0)) return true;
  const [first = 0, second = 0, third = 0] = recent.flatMap(({ largest }) => largest).sort((one, other) => other - one);
  const total = (part: 'sum' | 'points'): number => recent.reduce((sum, stretch) => sum + stretch[part], 0);
  const perMs = isNet || total('points') <= WINDOW.readingsMin ? 0 : (total('sum') - first - second) / WINDOW.spanMs;
  return size <= limit * Math.max(third, 0.99 * perMs * spanMs);
}

/** Records a change of `size` between two readings in `recent`, and drops the oldest entries once they start outside the `WINDOW`. */
function remember(recent: Stretch[], fromMs: number, toMs: number, size: number, points: number): void {
  let last = recent[recent.length - 1];
  if (last === undefined || last.points >= STRETCH_POINTS || toMs - last.fromMs > DAY_MS) {
    last = { fromMs, points: 0, sum: 0, largest: [0, 0, 0] };
    recent.push(last);
  }
  last.points += points;
  last.sum += size;
  if (size > (last.largest[2] as number)) last.largest = [...last.largest, size].sort((a, b) => b - a).slice(0, 3);
  while (recent.length * STRETCH_POINTS >= WINDOW.readingsMax || toMs - (recent[0]?.fromMs ?? toMs) > WINDOW.spanMs)
    recent.shift();
}

/** The index of the last point before the `WINDOW` around `points[center]`. It is at least 1, so that the point has a predecessor. */
function windowStart(points: readonly Point[], center: number): number {
  let at = center;
  while (at > 1 && isInWindow(points, center, at)) at--;
  return at;
}
