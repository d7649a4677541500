/* Checks that a metric behaves like a rising total, which falls rarely and then far. Amounts and net meters fall as they rise. */
import type { Glitch } from './glitches.ts';
import { isNearZero } from './steps.ts';
import { type Doubt, isCollapse, isInWindow, type Point, type Sample } from './window.ts';

/** `unlikely` is enough to reject a guess. `falling` also contradicts a user or a device. `unproven` fits amounts as well as a total. */
export type Verdict = 'unlikely' | 'falling' | 'unproven' | undefined;

/** A guess is rejected if the doubts in a window weigh this much, and their falls come to this share of the rises. */
const WEIGHT_MIN = 3;
const SHARE_MIN = 0.1;
/** So many falls in a row are no accident. */
const DESCENT_MIN = 6;
/** Falls up to this fraction of the total may be noise. */
const NOISE = 0.002;
/** A constant up to this value may be a steady load's amount. A larger one is taken for an idle meter. */
const CONSTANT_MAX = 2;
/** A total with this many steps in its window is no longer `unproven`. */
const PROOF_STEPS = 8;

export interface Fall {
  /** The accepted points, up to the one before the fall. */
  kept: readonly Point[];
  low: Sample;
  /** The next different value. */
  following: number | undefined;
  size: number;
  descent: number;
  step: number;
  glitch: Glitch | undefined;
}

/** Undefined for a fall that a real meter has too: a clear glitch, or a reset after it has counted for a while. */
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
  // A value that is reached in one or two steps has accumulated nothing.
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
  // One leap may outweigh all the falls, so their number counts too.
  const share = Math.max(fallen / risen, weight / steps / 2);
  if (descent >= DESCENT_MIN && share >= SHARE_MIN / 10) return 'falling';
  // A meter may be read wrongly often, but its true readings outnumber the ordinary falls.
  if (weight > Math.max(steps, DESCENT_MIN) && fallen > risen) return 'falling';
  // A few amounts have few falls, but they vary by much of their size, and fall as far as they rise.
  if (weight > 1 && fallen >= risen && risen > (points[center] as Point).value / 10) return 'unlikely';
  return weight >= WEIGHT_MIN && share >= SHARE_MIN ? 'unlikely' : undefined;
}

/** A total soon outgrows its steps, whereas amounts stay within a few steps of 0. */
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
  // A net meter does not keep losing a quarter of its total in a day, or a fiftieth in a step.
  const fallenMax = top * Math.min(Math.max(1, days) / 4, steps / 50);
  return isNet && falls > 1 && fallen > Math.max(fallenMax, risen / 4) ? 'falling' : undefined;
}

/** Whether no window of these points, and of further ordinary ones, has a verdict. A net meter also needs `netFallMax`. */
export function isAboveDoubt(points: readonly Point[], isNet: boolean): boolean {
  const { weight, descent } = points.reduce(mergeDoubts, { weight: 0, size: 0, descent: 0 });
  return weight <= 1 && descent < DESCENT_MIN && verdictOfLevel(points, points.length - 1, isNet) === undefined;
}

/** How far a net meter can fall after these points and certainly not be `falling`: an eighth of its total is below both limits. */
export function netFallMax(points: readonly Point[]): number {
  const lowest = points.reduce((min, { value }) => Math.min(min, value), Number.MAX_VALUE);
  return points.reduce(
    (left, { value }, at) => left - Math.max(0, (points[at - 1]?.value ?? value) - value),
    lowest / 8,
  );
}

/** The doubts of points that are removed as a glitch pass to the point after it. */
export function mergeDoubts(one: Doubt, { doubt: other }: Point): Doubt {
  if (other === undefined) return one;
  return {
    weight: one.weight + other.weight,
    size: one.size + other.size,
    descent: Math.max(one.descent, other.descent),
  };
}
