/* Classifies a step, the change between two successive accepted readings, as consumption, a rollover, a reset or a replaced meter. */
import { DAY_MS } from '../../base/time/units.ts';
import {
  isCollapse,
  isInWindow,
  NEAR_STEPS,
  type Note,
  type Pace,
  type Point,
  paceOf,
  type Sample,
  usualChange,
  WINDOW,
} from './window.ts';

const REGISTERS = [2 ** 16, 2 ** 24, 2 ** 32, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];
const DECIMALS_MAX = 6;
/** A change between two readings that exceeds the usual change by this factor still counts as consumption, but is flagged as `steep`. */
export const STEEP = 10;

/**
 * The consumption between `points[at - 1]` and `points[at]`. `scale` is the calibration factor by which the meter's raw values were
 * multiplied, which is needed to recognize a rollover.
 */
export function readStep(
  points: readonly Point[],
  at: number,
  isNet: boolean,
  scale: number,
): [amount: number, note?: Note] {
  const from = points[at - 1] as Point;
  const to = points[at] as Point;
  const change = to.value - from.value;
  const size = Math.abs(change);
  if (to.isRestart) return [Math.max(0, to.value)];
  const isFall = change < 0 && (!isNet || (isCollapse(from, to) && isOnlyFall(points, at)));
  if (change === 0 || (!isFall && isLikePrevious(points, at - 1, to))) return [change];
  const usualAround = (stepsMax?: number): [usual: number, largest: number, past: number] => {
    const paces = [paceOf(points, at - 1, -1, isNet, stepsMax), paceOf(points, at, 1, isNet, stepsMax)];
    const usual = Math.max(...paces.map((pace) => usualChange(pace, from, to)));
    return [usual, Math.max(usual, ...paces.map(({ stepMax }) => stepMax)), usualChange(paces[0] as Pace, from, to)];
  };
  const [near, , nearPast] = usualAround();
  if (isFall || (isNet && size > 3 * near)) {
    const wrapped = change < 0 ? rolloverOf(points.slice(at - 1, at + WINDOW.readingsMin), near, scale) : undefined;
    const mayBeReset = isFall ? to.value >= 0 && isNearZero(from.value, to.value, near) : Math.abs(to.value) <= near;
    if (wrapped !== undefined && !(mayBeReset && stopsShort(points, at, wrapped - to.value)))
      return [wrapped, 'rollover'];
    if (mayBeReset) return [to.value, 'reset'];
    if (isFall) return [0, 'jump'];
  }
  if (size <= STEEP * near && !isMultiple(from, size, nearPast)) return [change];
  const [usual, largest, past] = usualAround(WINDOW.readingsMax);
  // A device may report 0 until it first reads its meter. The huge rise that follows is the meter's existing total, not consumption.
  const isFirstTotal = at <= 2 && points[0]?.value === 0 && from.value === 0 && largest > 0 && size > 100 * largest;
  if (isFirstTotal || isJump(Math.abs(from.value), size, largest) || (usual > 0 && size > 1e6 * usual))
    return [0, 'jump'];
  return (usual > 0 && size > STEEP * usual) || isMultiple(from, size, past) ? [change, 'steep'] : [change];
}

/**
 * Whether a total that fell to `points[at]` was reset before it had counted the `rest` of its register. A daily yield of 8.4 kWh looks as
 * if it had passed 10 overnight, but it stood still around the fall, or had started from 0 a day earlier.
 */
function stopsShort(points: readonly Point[], at: number, rest: number): boolean {
  const [from, to] = [points[at - 1] as Point, points[at] as Point];
  if (rest < from.value / 1_000) return false;
  const beside = Math.max(from.value - (points[at - 2] ?? from).value, (points[at + 1] ?? to).value - to.value);
  // A register counts on as before, however often it overflows.
  const isGap = to.timeMs - from.timeMs > 2 * (from.timeMs - (points[at - 2] ?? from).timeMs);
  if (!isGap && Math.abs(rest + to.value - beside) < Math.abs(to.value - beside)) return false;
  let start = at - 1;
  while (points[start - 1]?.run === from.run && isInWindow(points, at, start - 1)) start--;
  const { timeMs, value } = points[start] as Point;
  const isDaily = from.timeMs - timeMs <= DAY_MS * 1.125;
  // A total that has run for longer may be a register that overflowed during a gap, unless it restarts from almost exactly 0.
  if (rest > 3 * beside && rest > (isDaily ? 10 : 200) * to.value) return true;
  return isDaily && value < from.value / 4 && to.timeMs - timeMs >= DAY_MS * 0.875;
}

/**
 * Whether the total has grown many times over in one step, as after a change from kWh to Wh. It compares only with the earlier steps
 * (`past`), since the later ones would be inflated too.
 */
function isMultiple(from: Point, size: number, past: number): boolean {
  return past > 0 && size > STEEP * STEEP * past && size > STEEP * Math.abs(from.value);
}

/** Whether `readStep` will give the same result for this step whatever readings follow, provided that earlier steps stay the same. */
export function isFinal(points: readonly Point[], at: number, isNet: boolean): boolean {
  const [from, to] = [points[at - 1] as Point, points[at] as Point];
  const size = Math.abs(to.value - from.value);
  if (to.isRestart || size === 0) return true;
  if (isNet && size > from.value / 4) return false;
  if (!isNet && to.value < from.value) return points.length - at > 2 * NEAR_STEPS + 2;
  if (isLikePrevious(points, at - 1, to)) return true;
  if (size <= STEEP * usualChange(paceOf(points, at - 1, -1, isNet), from, to)) return true;
  const past = usualChange(paceOf(points, at - 1, -1, isNet, WINDOW.readingsMax), from, to);
  if (size <= STEEP * past) return true;
  // `readStep` compares this step with the largest one nearby, ignoring up to two outliers. Once three later steps are at least 1/STEEP of
  // its size, one of them always counts, so no further reading can make this step look too large.
  const later = points.slice(at + 1).filter(({ value, note }, index) => {
    const step = value - (points[at + index] as Point).value;
    return !note && size <= STEEP * (isNet ? Math.abs(step) : step) && isInWindow(points, at, at + 1 + index);
  });
  return later.length >= 3 && !isMultiple(from, size, past);
}

/**
 * Whether the value does not fall in the two intervals before and the two after the fall to `points[at]`. This distinguishes a net meter's
 * reset, a single fall, from export that lowers its total to 0 over several readings.
 */
function isOnlyFall(points: readonly Point[], at: number): boolean {
  return [-2, -1, 1, 2].every((by) => !(Number(points[at + by]?.value) < Number(points[at + by - 1]?.value)));
}

/**
 * A cheap test that the change from `points[at]` to `next` is plausible: it is at most three times the previous change, both in size and
 * per unit of time. False if that previous change was a reset or has a `note`.
 */
export function isLikePrevious(points: readonly Point[], at: number, next: Sample): boolean {
  const last = points[at] as Point;
  const end = at > 0 && points[at - 1]?.value === last.value ? at - 1 : at;
  if (end < 1) return false;
  const from = points[end - 1] as Point;
  const to = points[end] as Point;
  const share = Math.min(1, (next.timeMs - last.timeMs) / (to.timeMs - from.timeMs));
  return (
    to.note === undefined &&
    to.run === from.run &&
    Math.abs(next.value - last.value) <= 3 * share * Math.abs(to.value - from.value)
  );
}

/** Whether a total has fallen so far that it may have restarted from 0. */
export function isNearZero(from: number, to: number, usual: number): boolean {
  return to <= (10 * usual || from / 100) && to <= Math.max(from / 2, usual);
}

/**
 * Whether a rise is too large to be consumption, as when the meter was replaced by one with a higher total. It must far exceed the `usual`
 * rise, since an appliance that turns on may draw a thousand times its standby power.
 */
export function isJump(total: number, rise: number, usual: number): boolean {
  if (usual === 0) return total === 0 && rise > 10_000;
  return rise > 100 && rise > usual * (rise > total / 10 ? 100 : 1_000);
}

/**
 * The consumption between the first two samples if the meter rolled over, as from 9999.9 to 0.2; otherwise undefined. Tries each size in
 * REGISTERS with up to as many decimal places as the samples have, and accepts one that gives a plausible consumption.
 */
function rolloverOf(samples: Sample[], usual: number, scale: number): number | undefined {
  const values = samples.map(({ value }) => value);
  const [from = 0, to = 0] = values;
  const decimalsOf = (value: number): number => (value / scale).toFixed(DECIMALS_MAX).replace(/^.*\.|0+$/g, '').length;
  for (let decimals = Math.max(...values.map(decimalsOf)); decimals >= 0; decimals--) {
    const sizes = REGISTERS.map((size) => (size * scale) / 10 ** decimals);
    const fits = (size: number): boolean =>
      size > from && size - from + to > 0 && size - from + to <= Math.min(size / 4, 3 * usual || size / 1_000);
    const size = sizes.find(fits);
    if (size !== undefined) return size - from + to;
  }
  return undefined;
}
