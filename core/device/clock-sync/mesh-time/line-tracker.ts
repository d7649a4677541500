import { type Line, PPM } from './line.ts';
import { type Point, weightedSlope } from './weighted-slope.ts';

/*
 * Estimates a remote clock as a linear function of the local monotonic clock, from request/response exchanges.
 *
 * Each request gives an upper bound on the offset, and each response a lower bound. The tightest bounds per time slot are
 * extrapolated to the present with the rate from a regression over each slot's best exchange, and widened by the rate's
 * uncertainty: the range of slopes that satisfy all bounds (Moon, Skelly and Towsley, 1999). The estimate is the midpoint of the
 * resulting interval, and the uncertainty half its width. This is NTP's minimum filter (RFC 5905, section 10) per direction, with
 * Marzullo's intervals (1984). It assumes no delay distribution, and path asymmetry shows as width.
 */

export interface TrackerOptions {
  /** The length of a time slot. Only the tightest offset bounds of each slot are kept. */
  slotMs: number;
  /** Window length, in slots. */
  slots: number;
  /** Slots older than `slots * slotMs` are dropped, but at least this many are kept. Default: `slots`, so none is dropped for its age. */
  slotsMin?: number;
  /** The largest rate difference between two clocks: twice one crystal's tolerance. */
  skewPpmMax: number;
  /** How far a rate may wander within the window. */
  wanderPpm: number;
}

export const TRACKER_DEFAULTS: TrackerOptions = { slotMs: 1_000, slots: 64, skewPpmMax: 400, wanderPpm: 0.5 };

/** One request and response. t1 and t4 are local monotonic time; t2 and t3 are the remote clock's. */
export interface Exchange {
  t1Ms: number;
  t2Ms: number;
  t3Ms: number;
  t4Ms: number;
}

export interface Estimate {
  line: Line;
  /** The error bound at line.atMs; at least half the smallest round trip. */
  uncertaintyMs: number;
  /** How fast uncertaintyMs grows. */
  rateUncertaintyPpm: number;
  roundTripMsMin: number;
  sampledAtMs: number;
  /** Samples in the window, and the slots they occupy. */
  samples: number;
  slots: number;
}

interface Slot {
  startMs: number;
  samples: number;
  upper: { atMs: number; offsetMs: number };
  lower: { atMs: number; offsetMs: number };
  best: Point & { roundTripMs: number };
}

/** The assumed timestamping noise, which is the smallest meaningful time difference. */
const NOISE_MS = 0.005;

export class LineTracker {
  readonly #options: TrackerOptions;
  /** Oldest first. */
  #slots: Slot[] = [];
  #sampledAtMs = 0;
  /** The first offset, which may be decades. Later ones are stored relative to it, to preserve floating-point precision. */
  #base: number | undefined;
  /** The clock skew and its uncertainty, from the last regression. */
  #rate: { skew: number; uncertainty: number };
  /** Counts invalid samples, such as a negative round trip. */
  impossible = 0;
  /** Counts contradictory bounds: the remote clock was set, or a clock's rate changed abruptly. */
  contradictions = 0;

  constructor(options: TrackerOptions = TRACKER_DEFAULTS) {
    this.#options = options;
    this.#rate = this.#unknownRate();
  }

  /** `uncertaintyMs` is the remote clock's own error bound. */
  addExchange({ t1Ms, t2Ms, t3Ms, t4Ms }: Exchange, uncertaintyMs = 0): void {
    const roundTripMs = t4Ms - t1Ms - (t3Ms - t2Ms);
    if (!(t4Ms >= t1Ms && t3Ms >= t2Ms && roundTripMs >= -NOISE_MS)) {
      this.impossible += 1;
      return;
    }
    this.#base ??= t2Ms - t1Ms;
    this.#add(
      { atMs: t1Ms, offsetMs: t2Ms - t1Ms - this.#base + uncertaintyMs },
      { atMs: t4Ms, offsetMs: t3Ms - t4Ms - this.#base - uncertaintyMs },
    );
  }

  /** Adds a direct reading: at atMs the remote clock shows shownMs ± uncertaintyMs. */
  addReading(atMs: number, shownMs: number, uncertaintyMs: number): void {
    this.#base ??= shownMs - atMs;
    const offsetMs = shownMs - atMs - this.#base;
    this.#add({ atMs, offsetMs: offsetMs + uncertaintyMs }, { atMs, offsetMs: offsetMs - uncertaintyMs });
  }

  forget(): void {
    this.#slots = [];
    this.#base = undefined;
    this.#rate = this.#unknownRate();
  }

  /** Undefined before the first sample. */
  estimate(nowMs: number): Estimate | undefined {
    if (this.#base === undefined || this.#slots.length === 0) return undefined;
    const { skew, uncertainty } = this.#rate;
    let upper = Number.POSITIVE_INFINITY;
    let lower = Number.NEGATIVE_INFINITY;
    let roundTripMsMin = Number.POSITIVE_INFINITY;
    let samples = 0;
    for (const slot of this.#slots) {
      upper = Math.min(upper, extrapolate(slot.upper, nowMs, skew, uncertainty));
      lower = Math.max(lower, extrapolate(slot.lower, nowMs, skew, -uncertainty));
      roundTripMsMin = Math.min(roundTripMsMin, slot.best.roundTripMs);
      samples += slot.samples;
    }
    if (upper < lower - NOISE_MS) {
      this.#dropOlderHalf();
      return this.estimate(nowMs);
    }
    const offsetMs = (upper + lower) / 2;
    return {
      line: { atMs: nowMs, shownMs: nowMs + this.#base + offsetMs, rate: 1 + skew },
      uncertaintyMs: Math.max((upper - lower) / 2, roundTripMsMin / 2) + NOISE_MS,
      rateUncertaintyPpm: uncertainty / PPM,
      roundTripMsMin,
      sampledAtMs: this.#sampledAtMs,
      samples,
      slots: this.#slots.length,
    };
  }

  #add(upper: Slot['upper'], lower: Slot['lower']): void {
    const roundTripMs = Math.max(0, upper.offsetMs - lower.offsetMs);
    const middle = (upper.atMs + lower.atMs) / 2;
    const best = {
      atMs: middle,
      value: (upper.offsetMs + lower.offsetMs) / 2,
      sigma: 0,
      roundTripMs,
    };
    this.#sampledAtMs = Math.max(this.#sampledAtMs, lower.atMs);
    const last = this.#slots.at(-1);
    if (last === undefined || lower.atMs >= last.startMs + this.#options.slotMs) {
      this.#closeSlot();
      this.#slots.push({ startMs: lower.atMs, samples: 1, upper, lower, best });
      return;
    }
    last.samples += 1;
    // The current rate estimate is accurate enough to compare bounds within a slot.
    const { skew } = this.#rate;
    if (extrapolate(upper, lower.atMs, skew, 0) < extrapolate(last.upper, lower.atMs, skew, 0)) last.upper = upper;
    if (extrapolate(lower, lower.atMs, skew, 0) > extrapolate(last.lower, lower.atMs, skew, 0)) last.lower = lower;
    if (best.roundTripMs < last.best.roundTripMs) last.best = best;
  }

  #closeSlot(): void {
    const { slots, slotMs, slotsMin = slots } = this.#options;
    if (this.#slots.length >= slots) this.#slots.shift();
    const isExpired = ({ startMs }: Slot): boolean => startMs < this.#sampledAtMs - slots * slotMs;
    while (this.#slots.length >= slotsMin && isExpired(this.#slots[0] as Slot)) this.#slots.shift();
    this.#fit();
  }

  #fit(): void {
    const { skewPpmMax, wanderPpm } = this.#options;
    const limit = skewPpmMax * PPM;
    const possible = possibleSkews(this.#slots, limit);
    const least = Math.min(...this.#slots.map(({ best }) => best.roundTripMs));
    // Delay beyond the smallest round trip may all be in one direction, shifting the offset by half of it.
    const points = this.#slots.map(({ best }) => ({ ...best, sigma: NOISE_MS + (best.roundTripMs - least) / 2 }));
    const slope = weightedSlope(points);
    if (slope === undefined || possible === undefined) {
      this.#rate = this.#unknownRate();
      return;
    }
    const skew = Math.min(possible.most, Math.max(possible.least, slope));
    const uncertainty = Math.max(possible.most - skew, skew - possible.least) + wanderPpm * PPM;
    this.#rate = { skew, uncertainty };
  }

  /** Drops the older half of the samples after a contradiction, so that the estimate adapts quickly to the changed clock. */
  #dropOlderHalf(): void {
    this.contradictions += 1;
    const newest = this.#slots.at(-1);
    this.#slots = this.#slots.slice(Math.ceil(this.#slots.length / 2));
    if (this.#slots.length === 0 && newest !== undefined) {
      // The contradiction is within one slot: keep only its best exchange.
      const { best } = newest;
      const bound = { atMs: best.atMs, offsetMs: best.value };
      const half = best.roundTripMs / 2;
      this.#slots = [
        {
          ...newest,
          upper: { ...bound, offsetMs: best.value + half },
          lower: { ...bound, offsetMs: best.value - half },
        },
      ];
    }
    this.#rate = this.#unknownRate();
    this.#fit();
  }

  #unknownRate(): { skew: number; uncertainty: number } {
    return { skew: 0, uncertainty: this.#options.skewPpmMax * PPM };
  }
}

/** Extrapolates a bound to atMs by the skew, widened by the skew's uncertainty. */
function extrapolate(bound: { atMs: number; offsetMs: number }, atMs: number, skew: number, widening: number): number {
  const passedMs = atMs - bound.atMs;
  return bound.offsetMs + passedMs * skew + Math.abs(passedMs) * widening;
}

/** The range of skews that satisfy all bounds; undefined if none is within the limit. */
function possibleSkews(slots: readonly Slot[], limit: number): { least: number; most: number } | undefined {
  let least = -limit;
  let most = limit;
  for (let later = 1; later < slots.length; later++) {
    const { upper: laterUpper, lower: laterLower } = slots[later] as Slot;
    for (let earlier = 0; earlier < later; earlier++) {
      const { upper, lower } = slots[earlier] as Slot;
      least = Math.max(least, (laterLower.offsetMs - upper.offsetMs - NOISE_MS) / (laterLower.atMs - upper.atMs));
      most = Math.min(
        most,
        (laterUpper.offsetMs - lower.offsetMs + NOISE_MS) / Math.max(NOISE_MS, laterUpper.atMs - lower.atMs),
      );
    }
  }
  return least <= most ? { least, most } : undefined;
}
