import { interned } from '../../../core/base/structures/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/base/time/units.ts';
import { learnedLimitMs, NORMAL_GAP_MS_MAX, type Pace, UNKNOWN_PACE } from '../../../core/protocol/liveness/limit.ts';

/** The usual interval is the median of this many gaps. */
const WINDOW = 31;
/** A sensor is periodic while its score is at least `needed`. A gap of the usual interval adds one, and an irregular gap subtracts two. */
const SCORE = { needed: 4, max: 20 };
/**
 * A longer gap raises the longest normal gap by at most `rise`, and every other reading lowers it by `decay`. So it settles at a length
 * that about one gap in 500 exceeds.
 */
const LONG = { rise: 1.5, decay: 0.9992 };
/** Readings within a tenth of the gap before them are parts of one report. That window stays between these limits. */
const BURST_MS = { min: 500, max: 5 * MINUTE_MS };
/** This many equal gaps in a row are a schedule rather than chance. */
const STREAK = 3;
const NIGHT = { leastMs: 5 * HOUR_MS, forgottenMs: 3 * DAY_MS };

export interface Report {
  /** The value of the report's first metric. */
  value: unknown;
  /** Whether the message has further metrics, and whether all its values are the same as before. */
  isBundled: boolean;
  isUnchanged: boolean;
  /** Whether the firmware is known to send values when they change. */
  sendsOnChange: boolean;
}

const isNear = (ms: number, otherMs: number): boolean => Math.abs(ms - otherMs) < Math.min(ms, otherMs) / 5 + 250;
const rounded = (ms: number, unitMs = ms < 5 * MINUTE_MS ? 1_000 : MINUTE_MS): number =>
  Math.max(1, Math.round(ms / unitMs)) * unitMs;

/** Learns the pace of metrics that arrive together. A gap beyond their limit is an outage, and does not raise the limit. */
export class PaceLearner {
  /** Rounded, and replaced only on a noticeable change, so that a steady sensor causes no writes. */
  pace: Pace;
  /** When the metrics last arrived. */
  seenMs: number;
  #gaps: number;
  /** The last gaps. Undefined while they are all about the usual interval, which saves memory. */
  #recent: number[] | undefined;
  #longMs: number;
  #score: number;
  #lastGapMs = 0;
  #burstMs = 0;
  #streak = 0;
  #value: unknown;
  #sameMs = 0;

  constructor(pace = UNKNOWN_PACE, seenMs = Number.NaN) {
    [this.pace, this.seenMs, this.#gaps, this.#longMs] = [pace, seenMs, pace.gaps, pace.longMs];
    this.#score = pace.isPeriodic
      ? Math.min(SCORE.max, SCORE.needed + pace.gaps)
      : pace.gaps > 1
        ? 0
        : SCORE.needed - 1;
  }

  note(seenMs: number, report: Report): void {
    const gapMs = Math.round(seenMs - this.seenMs);
    this.seenMs = seenMs;
    if (!(gapMs > 0 && gapMs < Infinity)) return;
    this.#burstMs += gapMs;
    if (this.#burstMs < Math.min(Math.max(BURST_MS.min, this.#lastGapMs / 10), BURST_MS.max)) return;
    this.#burstMs = 0;
    this.#learn(Math.max(gapMs, 1_000), report);
  }

  #learn(gapMs: number, report: Report): void {
    const { pace } = this;
    const isOutage = gapMs > learnedLimitMs(pace, 'continuous');
    this.#streak = isNear(gapMs, this.#lastGapMs) ? this.#streak + 1 : 1;
    this.#lastGapMs = gapMs;
    const repeats = this.#noteRegularity(gapMs, report) || pace.repeats;
    const intervalMs = this.#noteInterval(gapMs, isOutage);
    const normalMs = Math.max(this.#longMs, intervalMs);
    if (isOutage || gapMs <= normalMs || isNear(gapMs, intervalMs))
      this.#longMs = Math.floor(LONG.decay * this.#longMs);
    else this.#longMs = Math.floor(Math.min(gapMs, LONG.rise * normalMs));
    const longMs = this.#longMs > intervalMs ? Math.min(this.#longMs, NORMAL_GAP_MS_MAX) : 0;
    const isPeriodic = this.#score >= SCORE.needed;
    const night = this.#nightAfter(gapMs, isOutage);
    const hasFilled = this.#gaps === WINDOW && pace.gaps < WINDOW;
    const isSame = intervalMs === pace.intervalMs && isNear(longMs, pace.longMs) && night === pace.night;
    if (isSame && isPeriodic === pace.isPeriodic && repeats === pace.repeats && !hasFilled) return;
    const learned = { intervalMs, gaps: this.#gaps, longMs: longMs && rounded(longMs), isPeriodic, repeats };
    this.pace = night ? { ...learned, night } : interned(learned);
  }

  /** Returns the usual interval after this gap. */
  #noteInterval(gapMs: number, isOutage: boolean): number {
    const { intervalMs, gaps } = this.pace;
    // A gap that could raise the ceiling counts only as part of a schedule, once the sensor is known.
    const isSuspect = isOutage || (intervalMs <= NORMAL_GAP_MS_MAX && gapMs > NORMAL_GAP_MS_MAX);
    // Outages of equal length, one after the other, mean that the sensor was set to a longer interval.
    if (isOutage && this.#streak >= STREAK && rounded(gapMs) <= NORMAL_GAP_MS_MAX)
      this.#recent = new Array(this.#gaps).fill(gapMs);
    else if (isSuspect && this.#streak < STREAK && this.#gaps === WINDOW) return intervalMs;
    const isUsual = Math.abs(gapMs - intervalMs) <= Math.max(intervalMs / 20, 500);
    if (!isUsual) this.#recent ??= new Array(this.#gaps).fill(intervalMs);
    else if (this.#streak >= WINDOW) this.#recent = undefined;
    this.#gaps = Math.min(WINDOW, this.#gaps + 1);
    if (this.#recent === undefined) return intervalMs;
    if (this.#recent.push(gapMs) > WINDOW) this.#recent.shift();
    if (isUsual) return intervalMs;
    const medianMs = Float64Array.from(this.#recent).sort()[(this.#recent.length - 1) >> 1] as number;
    return gaps === WINDOW && isNear(medianMs, intervalMs) ? intervalMs : rounded(medianMs);
  }

  /** Updates the score. Returns true if the report shows that the sensor sends values that have not changed. */
  #noteRegularity(gapMs: number, { value, isBundled, isUnchanged, sendsOnChange }: Report): boolean {
    const { intervalMs } = this.pace;
    // Firmware that sends on change also resends the unchanged metrics, and gives equal gaps while a value ramps steadily.
    const isRepeat = value === this.#value && (!sendsOnChange || isUnchanged || gapMs > HOUR_MS / 2);
    const isSampled = !sendsOnChange || (this.#streak > STREAK && (isRepeat || gapMs < 5_000));
    this.#value = value;
    this.#sameMs = isRepeat && this.#streak > 1 ? Math.min(this.#sameMs + gapMs, HOUR_MS) : 0;
    if (isNear(gapMs, intervalMs)) this.#score = Math.min(SCORE.max, this.#score + Number(isSampled));
    // Twice the interval is a lost reading.
    else if (intervalMs > 0 && !isNear(gapMs, 2 * intervalMs)) this.#score = Math.max(0, this.#score - 2);
    if (this.#streak <= STREAK) return false;
    if (this.#sameMs >= HOUR_MS) return true;
    // A shorter run may prove nothing, since a plug or a motion sensor repeats its value for a while after an event.
    if (sendsOnChange || (gapMs > 5_000 && (value === true || value === 1 || typeof value === 'string'))) return false;
    return (
      this.#sameMs > 2.5 * gapMs ||
      ((isBundled || this.#streak > WINDOW) && typeof value === 'number' && value !== 0 && value !== 1)
    );
  }

  #nightAfter(gapMs: number, isOutage: boolean): Pace['night'] {
    const { night } = this.pace;
    const last = night && Math.abs(this.seenMs - night.endMs) < NIGHT.forgottenMs ? night : undefined;
    if (!isOutage || gapMs < NIGHT.leastMs || gapMs >= DAY_MS) return last;
    return { count: (last?.count ?? 0) + 1, lengthMs: gapMs, endMs: Math.round(this.seenMs) };
  }
}
