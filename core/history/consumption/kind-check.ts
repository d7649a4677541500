/*
 * Checks that a metric behaves like a running total, which falls only rarely and by a lot, as in a reset. Frequent small falls suggest
 * another kind: consumption per interval ("amounts"), or a net meter, which runs backwards during export.
 */

import type { Glitch } from './glitches.ts';
import { isNearZero } from './steps.ts';
import { type Doubt, isCollapse, isInWindow, type Point, type Sample, type Verdict } from './window.ts';

/**
 * The verdict is `unlikely` once the suspicious falls around a reading have a combined weight (a score from `doubtOf`) of WEIGHT_MIN, and
 * their sizes add up to the fraction SHARE_MIN of the rises there.
 */
const WEIGHT_MIN = 3;
const SHARE_MIN = 0.1;
/** This many consecutive falls suggest that the metric is not a rising total. */
const DESCENT_MIN = 6;
/** Falls up to this fraction of the total may be noise. */
const NOISE = 0.002;
/**
 * A metric that stays at a value up to this is `unproven`, since it may be a steady load's consumption per interval. A higher constant
 * value is assumed to be the total of an idle meter.
 */
const CONSTANT_MAX = 2;
/** A metric is not `unproven` if the window around a reading has at least this many intervals between readings. */
const PROOF_STEPS = 8;

export interface Fall {
  /** The accepted points, up to the one before the fall. */
  kept: readonly Point[];
  low: Sample;
  /** The first value after `low` that differs from it, if there is one within two readings. */
  following: number | undefined;
  size: number;
  descent: number;
  step: number;
  glitch: Glitch | undefined;
}

/** Weighs a fall as evidence that the metric is not a total. Undefined for a clear glitch or a reset, which real meters have too. */
export function doubtOf({ kept, low, following, size, descent, step, glitch }: Fall): Doubt | undefined {
  const top = kept.at(-1) as Point;
  const weighing = (weight: number): Doubt => ({ weight, size: Math.min(size, 5 * step || size), descent });
  const isCorrected = (following ?? low.value) >= top.value || (glitch !== undefined && descent === 1);
  const isNoise = size <= NOISE * Math.abs(top.value) && (step === 0 || size <= step / 2 || isCorrected);
  if (isNoise && descent < 3) return { weight: 0, size: 0, descent };
  if (glitch !== undefined) {
    const level = (kept[glitch.from] as Point).value;
    const isClear = step > 0 && size > (level > 100 * step ? 3 : level > 10 * step ? 8 : 20) * step;
    const wasIdle =
      step === 0 && top.note === undefined && top.timeMs - (kept.at(-2) ?? top).timeMs > 3 * (low.timeMs - top.timeMs);
    const continues = following !== undefined && following > level && following < 1.01 * level;
    return isClear || ((wasIdle || continues) && low.value <= 0) || (level > 0 && size > 100 * level)
      ? undefined
      : weighing(1);
  }
  // The value before the fall is only about one or two usual rises (`step`) above 0. A running total would be far higher before a reset, so
  // this suggests that the metric reports consumption per interval.
  if (top.value < 2.5 * step) return weighing(top.value <= step ? WEIGHT_MIN : low.value > 0 ? 2 : 1);
  return low.value < top.value / 4 && isNearZero(top.value, low.value, step) && descent === 1 ? undefined : weighing(1);
}

export function verdictAround(points: readonly Point[], center: number): Verdict {
  let [weight, fallen, risen, descent, steps] = [0, 0, 0, 0, 0];
  for (const side of [-1, 1]) {
    for (let at = center + Math.max(0, side); at > 0 && isInWindow(points, center, at); at += side) {
      const { value, doubt } = points[at] as Point;
      risen += Math.max(0, value - (points[at - 1] as Point).value);
      steps++;
      if (doubt === undefined) continue;
      weight += doubt.weight;
      fallen += doubt.size;
      descent = Math.max(descent, doubt.descent);
    }
  }
  // One huge rise could dwarf the sum of the falls, so also consider how frequent the falls are.
  const share = Math.max(fallen / risen, weight / steps / 2);
  if (descent >= DESCENT_MIN && share >= SHARE_MIN / 10) return 'falling';
  // Even an unreliable meter has more good readings than suspicious falls, so a metric with fewer is not a total.
  if (weight > Math.max(steps, DESCENT_MIN) && fallen > risen) return 'falling';
  // With few readings, even a metric that is not a total has too few falls to reach WEIGHT_MIN. So accept a lower weight if the falls undo
  // all the rises, and the rises exceed a tenth of the metric's value.
  if (weight > 1 && fallen >= risen && risen > (points[center] as Point).value / 10) return 'unlikely';
  return weight >= WEIGHT_MIN && share >= SHARE_MIN ? 'unlikely' : undefined;
}

/**
 * Checks whether the metric is a total from the size of its values. A total soon far exceeds its change between readings, whereas amounts
 * per interval stay within a few such changes of 0.
 */
export function verdictOfLevel(points: readonly Point[], center: number, isNet: boolean): Verdict {
  let [top, stepMax, risen, fallen, falls, steps, days] = [0, 0, 0, 0, 0, 0, 0];
  for (const side of [-1, 1]) {
    for (let at = center + Math.max(0, side); at > 0 && isInWindow(points, center, at); at += side) {
      const [from, to] = [points[at - 1] as Point, points[at] as Point];
      const change = to.value - from.value;
      if (to.value < 0 || (!isNet && steps >= PROOF_STEPS)) return undefined;
      top = Math.max(top, from.value, to.value);
      stepMax = Math.max(stepMax, change);
      risen += Math.max(0, change);
      days += (to.timeMs - from.timeMs) / 86_400_000;
      steps++;
      if (change < 0) falls++;
      if (change < 0 && !isCollapse(from, to)) fallen -= change;
    }
  }
  if (falls === 0)
    return top > 0 && steps < PROOF_STEPS && top <= (3.5 * stepMax || CONSTANT_MAX) ? 'unproven' : undefined;
  // The most that export can plausibly lower a net meter: a quarter of its highest value per day, or a fiftieth per reading if that is
  // less. A metric that falls further is probably not a net meter.
  const fallenMax = top * Math.min(Math.max(1, days) / 4, steps / 50);
  return isNet && falls > 1 && fallen > Math.max(fallenMax, risen / 4) ? 'falling' : undefined;
}

/**
 * Whether these points look like a running total, with enough margin that further normal readings cannot change that. For a net meter, the
 * caller must also keep further falls within `netFallMax`.
 */
export function isAboveDoubt(points: readonly Point[], isNet: boolean): boolean {
  const { weight, descent } = points.reduce(mergeDoubts, { weight: 0, size: 0, descent: 0 });
  return weight <= 1 && descent < DESCENT_MIN && verdictOfLevel(points, points.length - 1, isNet) === undefined;
}

/**
 * How much further a net meter's value can fall before `verdictOfLevel` might conclude that it is not a meter. The allowance is an eighth
 * of the lowest value in `points`, minus the falls that they already contain.
 */
export function netFallMax(points: readonly Point[]): number {
  const lowest = points.reduce((min, { value }) => Math.min(min, value), Number.MAX_VALUE);
  return points.reduce(
    (left, { value }, at) => left - Math.max(0, (points[at - 1]?.value ?? value) - value),
    lowest / 8,
  );
}

/** Adds a point's suspicious falls to `one`. When points are removed as a glitch, this carries their evidence over to the next point. */
export function mergeDoubts(one: Doubt, { doubt: other }: Point): Doubt {
  if (other === undefined) return one;
  return {
    weight: one.weight + other.weight,
    size: one.size + other.size,
    descent: Math.max(one.descent, other.descent),
  };
}
