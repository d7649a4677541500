/*
 * Turns a meter's readings into consumption. A suspect reading waits in `#ahead` until the readings after it are known, and may be dropped
 * as part of a glitch. An accepted reading moves to `#kept`, where a later reading can still invalidate it. Once it is a full `WINDOW`
 * behind, its step (the change from the previous reading) is counted. See docs/design/counters.md.
 */

import type { Periods } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import { type Glitch, glitchAtFall, glitchAtLeap, jitterMax, type Outlook, type Surroundings } from './glitches.ts';
import { doubtOf, mergeDoubts, verdictAround, verdictOfLevel } from './kind-check.ts';
import { isLikePrevious, readStep } from './steps.ts';
import { type CounterOptions, type Tail, tailOf } from './tail.ts';
import {
  AHEAD_READINGS,
  type Doubt,
  isInWindow,
  type Note,
  type Pace,
  type Point,
  paceOf,
  ROUNDING,
  type Sample,
  stepAhead,
  type Usage,
  usualChange,
  type Verdict,
  WINDOW,
} from './window.ts';

/** A daily total that was silent this long across midnight has restarted, even if it is higher than before. */
const OVERNIGHT_MS = 6 * 3_600_000;
/** The check that the metric still behaves like a running total is repeated once per this much history; see kind-check.ts. */
const CHECK_MS = 6 * 3_600_000;
const REACH_PER_READING = 32;
const SLICE = 1_000;
/**
 * Processed readings are removed from `#ahead` in batches of at least this many. Small batches keep the objects short-lived, which makes
 * them cheap to garbage-collect.
 */
const JUDGED_MAX = 64;

export class Counter {
  readonly #emit: (usage: Usage) => void;
  readonly #options: CounterOptions;
  readonly #isNet: boolean;
  /** Incoming readings. Those from index `#next` on are yet to be accepted or dropped as glitches. */
  readonly #ahead: Sample[] = [];
  #next = 0;
  /** Accepted readings. Those up to `#settled` are already counted, and are kept only to compare later readings with. */
  readonly #kept: Point[] = [];
  #settled = 0;
  /** Points that have left `#kept`. Reusing them saves most of a long history's garbage collection. */
  #spare: Point[] = [];
  /** The latest of several consecutive equal readings. It is added to `#ahead` when that run ends. */
  #repeat: Sample | undefined;
  #descent = 0;
  /** The size of the last fall that was no glitch, and the number of readings accepted since. */
  #unexplained = { depth: 0, age: 0 };
  /** The days that were last looked up, since time zone rules are slow. */
  #days: TimeRange[] = [];
  /** Whether a daily total has passed midnight without restarting, as when the device's clock is behind. */
  #isRestartDue = false;
  /**
   * Whether any fall has suggested that the metric is not a running total. If not, `verdictAround`, which weighs such falls, is skipped.
   */
  #hasDoubts = false;
  #check: { period: number; verdict: Verdict } | undefined;
  #outlook: Outlook = { isOpen: false, stepMax: 0 };

  constructor(emit: (usage: Usage) => void, options: CounterOptions = {}) {
    this.#emit = emit;
    this.#options = options;
    this.#isNet = options.isNet === true;
  }

  /** Readings must come in the order of their timestamps. */
  add(sample: Sample): void {
    const last = this.#ahead.at(-1);
    const isRepeat = last?.value === sample.value && !this.#isNewDay(last, sample);
    if (!isRepeat && this.#repeat !== undefined) this.#ahead.push(this.#repeat);
    this.#repeat = isRepeat ? sample : undefined;
    if (isRepeat) return;
    this.#ahead.push(sample);
    this.#advance(false);
  }

  /** Counts the readings that still wait for later ones. Yields between slices of that work, so that the caller can do something else. */
  *end(): Generator<void> {
    // `#outlook` records whether future readings could change which readings are glitches. Reset it, since the readings processed so far
    // had all the look-ahead that they needed; only those processed below may lack some.
    this.#outlook = { isOpen: false, stepMax: Number.MAX_VALUE };
    if (this.#repeat !== undefined) this.#ahead.push(this.#repeat);
    while (this.#next < this.#ahead.length) yield this.#advance(true);
    while (this.#settled < this.#kept.length - 1) {
      this.#count();
      if (this.#settled % SLICE === 0) yield;
    }
  }

  /** The state from which counting can resume later, if it can. Call after `end`, with the last usage emitted. */
  tail(last: Usage): Tail | undefined {
    const { timeMs, value } = this.#ahead.at(-1) as Sample;
    const tail = this.#settled > 0 ? tailOf(this.#kept, last, this.#outlook, this.#options) : undefined;
    return tail?.lastMs === timeMs ? { ...tail, value } : undefined;
  }

  #lookAhead(): void {
    this.#outlook.isOpen ||= this.#next + AHEAD_READINGS >= this.#ahead.length;
  }

  #advance(isEnd: boolean): void {
    const [ahead, kept] = [this.#ahead, this.#kept];
    for (let left = SLICE; left > 0 && this.#next < ahead.length; left--) {
      const sample = ahead[this.#next] as Sample;
      const last = kept.at(-1);
      const canJudge = isEnd || !isInWindow(ahead, this.#next, ahead.length - 1);
      if (!canJudge && this.#options.days !== undefined) break;
      if (last !== undefined && this.#isNewDay(last, sample)) this.#startDay(last, sample);
      else if (
        last === undefined ||
        (this.#isNet ? isLikePrevious(kept, kept.length - 1, sample) : sample.value >= last.value)
      )
        this.#accept();
      else if (!canJudge) break;
      else if (this.#isNet) this.#accept(glitchAtLeap(this.#around(), paceOf(kept, kept.length - 1, -1, true)));
      else this.#judgeFall(last, sample);
      while (this.#settled + 1 < kept.length && !isInWindow(kept, kept.length - 1, this.#settled + 1)) this.#count();
    }
    if (this.#next > JUDGED_MAX + ahead.length / 5) this.#next -= ahead.splice(0, this.#next - 1).length;
    if (this.#settled > 1.25 * WINDOW.readingsMax) {
      this.#spare = kept.splice(0, this.#settled - WINDOW.readingsMax - 1);
      this.#settled -= this.#spare.length;
    }
  }

  /**
   * Accepts the next reading, or the first one after `glitch`. Except for a net meter, a value below the previous one is raised to it,
   * so that the recovery from a dip is not counted as consumption.
   */
  #accept(glitch?: Glitch, doubt?: Doubt): Point {
    const wrong = glitch && this.#kept.splice(glitch.from + 1);
    const last = this.#kept.at(-1);
    const isLow = wrong?.length === 0 && (this.#ahead[this.#next] as Sample).value < (last as Point).value;
    this.#next = (glitch?.to ?? this.#next) + 1;
    const { timeMs, value, factor, note } = this.#ahead[this.#next - 1] as Sample;
    if (value > (this.#ahead[this.#next - 2]?.value ?? value)) this.#descent = 0;
    const point = this.#spare.pop() ?? { timeMs, value, factor, note, run: 0, doubt };
    point.timeMs = timeMs;
    point.value = this.#isNet ? value : Math.max(value, last?.value ?? value);
    point.factor = factor;
    point.note = glitch === undefined ? note : isLow ? 'outage' : 'glitch';
    point.run = last?.run ?? 0;
    point.doubt = doubt && (wrong ?? []).reduce(mergeDoubts, doubt);
    point.isRestart &&= undefined;
    this.#hasDoubts ||= doubt !== undefined;
    this.#kept.push(point);
    this.#unexplained.age++;
    return point;
  }

  #judgeFall(top: Point, low: Sample): void {
    this.#lookAhead();
    const depth = top.value - low.value;
    if (depth <= ROUNDING * Math.abs(top.value)) {
      this.#accept();
      return;
    }
    const pace = this.#pace();
    const isRestart = this.#isRestartDue && low.value < top.value / 2;
    const size = (this.#ahead[this.#next - 1] as Sample).value - low.value;
    const isSlight = depth <= jitterMax(top.value, pace.step / 8);
    let glitch = isSlight ? undefined : this.#search(depth, pace);
    // A daily total that only dipped would come back near its value before the fall (`top`). If it comes back well above that, treat the
    // fall as the overdue midnight restart, not as a glitch.
    if (isRestart && glitch && (this.#ahead[glitch.to] as Sample).value > 1.25 * top.value) glitch = undefined;
    const following = this.#ahead.slice(this.#next, this.#next + 3).find(({ value }) => value !== low.value)?.value;
    const fall = { kept: this.#kept, low, following, size, glitch, step: (glitch ?? pace).step };
    const point = this.#accept(
      glitch,
      size > 0 && !isRestart ? doubtOf({ ...fall, descent: ++this.#descent }) : undefined,
    );
    if (glitch !== undefined) return;
    if (depth <= jitterMax(top.value, pace.step)) point.note = 'jitter';
    else Object.assign(point, { value: low.value, run: point.run + 1 }, isRestart && { isRestart, note: 'reset' });
    if (isRestart) this.#isRestartDue = false;
  }

  /**
   * Searches for a glitch that explains a fall. Soon after a failed search, a fall of similar size is searched over fewer readings, so
   * that a metric that keeps falling takes linear time.
   */
  #search(depth: number, pace: Pace): Glitch | undefined {
    const { depth: lastDepth, age } = this.#unexplained;
    const glitch = glitchAtFall(
      this.#around(),
      pace,
      Math.min(WINDOW.readingsMax, REACH_PER_READING * age * Math.max(1, depth / lastDepth / 4)),
    );
    if (glitch === undefined) this.#unexplained = { depth: Math.max(depth, lastDepth * 0.99 ** age), age: 0 };
    return glitch;
  }

  /** Restarts a daily total at midnight, unless the device is still counting yesterday. */
  #startDay(last: Point, first: Sample): void {
    const { fromMs, toMs } = this.#dayAt(first.timeMs);
    const [rise, usual] = [first.value - last.value, usualChange(this.#pace(), last, first)];
    if (first.value > 0) this.#lookAhead();
    const hasSlept = first.timeMs - last.timeMs > OVERNIGHT_MS;
    const today = this.#ahead.slice(this.#next, this.#next + 3).filter(({ timeMs }) => timeMs < toMs);
    const following = today.find(({ value }) => value !== first.value);
    this.#isRestartDue = !hasSlept && last.value > 0 && rise >= 0 && rise <= Math.max(3 * usual, last.value / 2);
    if (this.#isRestartDue) {
      const point = this.#accept();
      // Today's first value is no more than the usual rise between two readings, so the meter may have restarted from 0 after all and
      // already passed yesterday's total. The consumption is then uncertain.
      if (rise > 0 && first.value <= usual) point.note = 'estimated';
      return;
    }
    const mayContinue = hasSlept && last.value > 0 && rise >= 0 && (following ?? first).value > last.value;
    if (mayContinue && this.#continuesYesterday(last, rise > 0 ? first : (following as Sample))) {
      this.#isRestartDue = true;
      if (this.#dayAt(last.timeMs).toMs === fromMs)
        this.#kept.push({ timeMs: fromMs, value: last.value, run: last.run });
      this.#accept().note = 'estimated';
      return;
    }
    // Mark time with unknown consumption as a `gap`: days without any reading, and the rest of the last reading's day if that reading has a
    // note or, at its rate of rise, the total would have grown by over 2% more by midnight.
    const lastDayEndMs = this.#dayAt(last.timeMs).toMs;
    const [before, run] = [this.#kept.at(-2) ?? last, last.run + 1];
    const missed = ((last.value - before.value) * (lastDayEndMs - last.timeMs)) / (last.timeMs - before.timeMs);
    const isCut = last.note !== undefined || missed > last.value / 50;
    this.#kept.push({ timeMs: lastDayEndMs, value: 0, run, isRestart: true, note: isCut ? 'gap' : undefined });
    if (lastDayEndMs < fromMs) this.#kept.push({ timeMs: fromMs, value: 0, run, note: 'gap' });
    // A device that wakes up may repeat yesterday's total before it restarts. But if it reports only once a day, an equal value may be
    // a real day with the same consumption.
    const isRepeated = rise === 0 && (today.length > 1 || first.timeMs - last.timeMs < 0.9 * (toMs - fromMs));
    const isTakenBack =
      Math.abs(rise) <= last.value / 4 && following !== undefined && following.value < first.value / 2;
    if (first.value <= 0) return;
    if (isRepeated || isTakenBack) {
      this.#next += following === undefined ? today.length : today.indexOf(following);
      this.#kept.push({ timeMs: first.timeMs, value: 0, run, note: 'glitch' });
    } else if (rise === 0 || (mayContinue && today.length > 1)) this.#accept().note = 'estimated';
  }

  /** Whether a morning's first new value is an ordinary step from yesterday's total, and too high to have been reached from 0. */
  #continuesYesterday(last: Point, next: Sample): boolean {
    const { fromMs } = this.#dayAt(last.timeMs);
    const woke = this.#kept.findLastIndex(({ timeMs }) => timeMs <= fromMs) + 1;
    if (this.#kept.length - woke < 3) return false;
    const timeMs = (this.#kept[woke] as Point).timeMs - fromMs + this.#dayAt(next.timeMs).fromMs;
    const usual = usualChange(this.#pace(), { timeMs, value: 0 }, next);
    return next.value > 2 * usual && next.value - last.value <= Math.min(2 * usual, last.value / 2);
  }

  #count(): void {
    const at = ++this.#settled;
    const from = this.#kept[at - 1] as Point;
    const to = this.#kept[at] as Point;
    const [amount, found] = readStep(this.#kept, at, this.#isNet, Math.abs(this.#options.scale ?? 1));
    to.note = found ?? to.note ?? (to.value === from.value ? this.#noteOfStandstill(at) : undefined);
    const period = Math.floor(to.timeMs / CHECK_MS);
    if (this.#check?.period !== period) {
      this.#check = { period, verdict: this.#isNet || !this.#hasDoubts ? undefined : verdictAround(this.#kept, at) };
      if (this.#options.days === undefined) this.#check.verdict ??= verdictOfLevel(this.#kept, at, this.#isNet);
    }
    const { verdict } = this.#check;
    this.#emit({
      fromMs: from.timeMs,
      toMs: to.timeMs,
      amount,
      factor: to.factor,
      note: to.note,
      isLate: false,
      // `unproven` warns that the readings may be consumption per interval instead of a running total. A reading of 0 means no consumption
      // either way, so it needs no warning.
      verdict: verdict === 'unproven' && (to.value === 0 || to.note !== undefined) ? undefined : verdict,
    });
  }

  /**
   * The note for a reading that equals the previous one. Next to a reset or a jump, it can inherit that note, since the repeated value may
   * be an error code sent during an outage instead of a real total.
   */
  #noteOfStandstill(at: number): Note | undefined {
    const { note } = this.#kept[at - 1] as Point;
    if (at === this.#kept.length - 1) return note === 'reset' || note === 'jump' ? note : undefined;
    const isBeforeJump = (at === 1 || note === 'reset') && readStep(this.#kept, at + 1, this.#isNet, 1)[1] === 'jump';
    return note === 'jump' || isBeforeJump ? 'jump' : undefined;
  }

  #around(): Surroundings {
    const untilMs = this.#options.days && this.#dayAt((this.#ahead[this.#next] as Sample).timeMs).toMs;
    return {
      kept: this.#kept,
      settled: this.#settled,
      ahead: this.#ahead,
      next: this.#next,
      outlook: this.#outlook,
      untilMs,
    };
  }

  #pace(): Pace {
    const pace = paceOf(this.#kept, this.#kept.length - 1, -1, false);
    return pace.step > 0 ? pace : { ...pace, step: stepAhead(this.#ahead, this.#next, false) };
  }

  #isNewDay(from: Sample, to: Sample): boolean {
    return this.#options.days !== undefined && this.#dayAt(to.timeMs).fromMs > from.timeMs;
  }

  #dayAt(timeMs: number): TimeRange {
    const known = this.#days.find(({ fromMs, toMs }) => fromMs <= timeMs && timeMs < toMs);
    if (known !== undefined) return known;
    this.#days = [(this.#options.days as Periods).at(timeMs), ...this.#days.slice(0, 3)];
    return this.#days[0] as TimeRange;
  }
}
