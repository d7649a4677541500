import type { TimeRange } from '../selection.ts';

/*
 * A window is the readings around one reading of a meter, and a step is the change between two successive readings. Thresholds are relative
 * to the window's steps, so they work in any unit.
 */

export type Note = 'outage' | 'glitch' | 'jitter' | 'reset' | 'rollover' | 'jump' | 'steep' | 'gap' | 'estimated';

export interface Sample {
  timeMs: number;
  value: number;
  /**
   * `value` uses the latest calibration scale. Multiplying the consumption since the previous reading by this factor converts it back to
   * the scale that this reading was stored with. Default: 1.
   */
  factor?: number | undefined;
  /** What was skipped or guessed between the previous reading and this one. */
  note?: Note | undefined;
}

/** A reading that was accepted as valid, although later readings may still show that it is part of a glitch. */
export interface Point extends Sample {
  /** The number of lasting falls, such as resets, before this point. Among points with the same number, a total never falls. */
  run: number;
  /** A daily total has restarted since the previous point, as expected. */
  isRestart?: boolean | undefined;
  doubt?: Doubt | undefined;
}

/** A fall that suggests that the metric is not a rising total. `descent` counts the consecutive falls up to it. */
export interface Doubt {
  weight: number;
  size: number;
  descent: number;
}

/**
 * How strongly a metric's readings suggest that it is not a running total. `unlikely` is enough to reject a guess from the metric's name.
 * `falling` is stronger, and also contradicts a user or device that declared it a total. `unproven` means that the readings could be either
 * a total or amounts per interval.
 */
export type Verdict = 'unlikely' | 'falling' | 'unproven' | undefined;

/** An amount that was consumed evenly between two times. Each starts where the previous one ended. */
export interface Usage extends TimeRange, Pick<Sample, 'factor' | 'note'> {
  /** Negative for a net meter's export. */
  amount: number;
  verdict?: Verdict;
  /** For a net meter: whether the time between these two readings was much longer than between the previous two. */
  isLate?: boolean;
  /** Whether this is the sum of several short usages within one quarter hour; see day-steps.ts. */
  isMerged?: boolean;
}

/**
 * A window extends `spanMs` to each side, but over at least `readingsMin` and at most `readingsMax` readings. A run of equal readings
 * counts as two.
 */
export const WINDOW = { spanMs: 7 * 86_400_000, readingsMin: 8, readingsMax: 50_000 };
/** Changes up to this fraction of the total are rounding errors, as of a 32-bit float. */
export const ROUNDING = 3e-7;
export const NEAR_STEPS = 256;
export const AHEAD_READINGS = 16;

export function isInWindow(samples: readonly Sample[], center: number, at: number): boolean {
  const distance = Math.abs(at - center);
  if (at < 0 || at >= samples.length || distance > WINDOW.readingsMax) return false;
  const spanMs = Math.abs((samples[at] as Sample).timeMs - (samples[center] as Sample).timeMs);
  return distance <= WINDOW.readingsMin || spanMs <= WINDOW.spanMs;
}

/** How fast a meter usually moves. All are 0 if it has not moved. */
export interface Pace {
  /** The largest change between two successive readings, ignoring up to two outliers. */
  step: number;
  stepMax: number;
  perMs: number;
}

/** A generous estimate of the change between two readings. */
export function usualChange({ step, perMs }: Pace, from: Sample, to: Sample): number {
  return Math.max(step, perMs * (to.timeMs - from.timeMs));
}

/** Whether a total loses nearly all of its value in one step. */
export const isCollapse = (from: Sample, to: Sample): boolean => to.value >= 0 && to.value < from.value / 10;

/** How fast the meter moves before (-1) or after (1) `points[start]`. Falls count only for a net meter, and resets never count. */
export function paceOf(
  points: readonly Point[],
  start: number,
  side: -1 | 1,
  isNet: boolean,
  stepsMax = NEAR_STEPS,
): Pace {
  let [first, second, third, count, sum, spanMs] = [0, 0, 0, 0, 0, 0];
  for (let at = start + side; count < stepsMax && isInWindow(points, start, at); at += side) {
    if (Math.abs(at - start) > 2 * stepsMax) break;
    const from = points[Math.min(at, at - side)] as Point;
    const to = points[Math.max(at, at - side)] as Point;
    if (to.note !== undefined && to.note !== 'estimated') continue;
    spanMs += to.timeMs - from.timeMs;
    const step = isNet ? Math.abs(to.value - from.value) : to.value - from.value;
    if (step <= 0 || (isNet && (isCollapse(from, to) || isCollapse(to, from)))) continue;
    third = Math.max(third, Math.min(second, step));
    second = Math.max(second, Math.min(first, step));
    first = Math.max(first, step);
    sum += step;
    count++;
  }
  const step = count > 16 ? third : count > 2 ? second : first;
  const outliers = first - step + Math.max(0, second - step);
  return { step, stepMax: first, perMs: (sum - outliers) / Math.max(spanMs, 1) };
}

/**
 * A quantile of the nonzero changes between `count` successive readings from `samples[start]` on, which may still contain glitches. Changes
 * that may start or end a glitch are ignored: any change from 0 and, except for a net meter, falls and the rises that are at most twice an
 * adjacent fall.
 */
export function stepAhead(
  samples: readonly Sample[],
  start: number,
  isNet: boolean,
  quantile = 0.5,
  count = AHEAD_READINGS,
): number {
  const values = samples.slice(start, start + count).map(({ value }) => value);
  const changes = values
    .slice(1)
    .map((value, at) => (values[at] === 0 ? 0 : value - (values[at] as number)))
    .filter(Boolean);
  const steps = isNet
    ? changes.map(Math.abs)
    : changes.filter((change, at) => change > -2 * Math.min(0, changes[at - 1] ?? 0, changes[at + 1] ?? 0));
  return steps.sort((one, other) => one - other)[Math.floor((steps.length - 1) * quantile)] ?? 0;
}
