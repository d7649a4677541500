import { type Line, PPM, reanchored, shownAt } from './line.ts';

/**
 * The reference of mesh time: `none` (the local system clock, as a fallback), `relative` (the other gateways only), or `absolute`
 * (UTC from an external source).
 */
export type TimeKind = 'none' | 'relative' | 'absolute';

/** The true time is within ms ± uncertaintyMs. */
export interface MeshTime {
  /** Fractional Unix ms. */
  ms: number;
  uncertaintyMs: number;
}

/** A target line's error bound at its atMs, and how the bound grows. */
export interface Quality {
  kind: TimeKind;
  uncertaintyMs: number;
  /** The rate's uncertainty. */
  growthPpm: number;
  /** How fast the rate may change, as with temperature. */
  wanderPpmPerS: number;
}

export interface SlewOptions {
  /** The limit on the clock's deviation from rate 1, including all corrections. */
  ratePpmMax: number;
  /** An offset is corrected within about this time, if the rate limit allows. */
  horizonMs: number;
}

export const SLEW_DEFAULTS: SlewOptions = { ratePpmMax: 500, horizonMs: 4_000 };

/** This much of the rate limit is reserved for slewing, however large the clock's frequency error is. */
const SLEW_PPM_MIN = 50;
/** The uncertainty of a clock that was never synchronised. */
const UNKNOWN_MS = Number.POSITIVE_INFINITY;

/** One segment of the clock: it runs at rate + slew until slewUntilMs, then at rate. */
export interface Stretch extends Line {
  slew: number;
  slewUntilMs: number;
}

/**
 * A segment's time at monotonicMs. The elapsed terms are summed first: added to the epoch time separately, each would be rounded
 * to a quarter of a microsecond, and close readings could go backwards.
 */
export function stretchAt({ atMs, shownMs, rate, slew, slewUntilMs }: Stretch, monotonicMs: number): number {
  const slewedMs = Math.min(monotonicMs, slewUntilMs) - atMs;
  return shownMs + ((monotonicMs - atMs) * rate + slewedMs * slew);
}

/**
 * A node's virtual clock: mesh time = base + rate x monotonic. It slews towards a target line (Cristian 1989; RFC 5905), so it
 * never jumps or goes backwards except in `step`. Callers pass in the monotonic time, which must not decrease.
 */
export class SlewedClock {
  readonly #options: SlewOptions;
  #stretch: Stretch;
  #target: Line;
  #quality: Quality;
  steps = 0;

  /** Starts at the wall clock, with infinite uncertainty. */
  constructor(start: { monotonicMs: number; wallMs: number; rate?: number }, options: SlewOptions = SLEW_DEFAULTS) {
    this.#options = options;
    this.#target = { atMs: start.monotonicMs, shownMs: start.wallMs, rate: this.#bounded(start.rate ?? 1) };
    this.#stretch = { ...this.#target, slew: 0, slewUntilMs: start.monotonicMs };
    this.#quality = { kind: 'none', uncertaintyMs: UNKNOWN_MS, growthPpm: 0, wanderPpmPerS: 0 };
  }

  at(monotonicMs: number): MeshTime {
    const ms = stretchAt(this.#stretch, monotonicMs);
    return {
      ms,
      uncertaintyMs: this.targetUncertaintyMs(monotonicMs) + Math.abs(shownAt(this.#target, monotonicMs) - ms),
    };
  }

  /** The target's error bound, excluding the offset still to be slewed. */
  targetUncertaintyMs(monotonicMs: number): number {
    const { uncertaintyMs, growthPpm, wanderPpmPerS } = this.#quality;
    const ageMs = Math.max(0, monotonicMs - this.#target.atMs);
    return uncertaintyMs + ageMs * growthPpm * PPM + (ageMs * ageMs * wanderPpmPerS * PPM) / 2_000;
  }

  get kind(): TimeKind {
    return this.#quality.kind;
  }

  get quality(): Quality {
    return this.#quality;
  }

  get target(): Line {
    return this.#target;
  }

  get stretch(): Stretch {
    return this.#stretch;
  }

  /** Mesh time's rate relative to the monotonic clock, excluding slew. */
  get frequencyPpm(): number {
    return (this.#target.rate - 1) / PPM;
  }

  /** The offset still to be slewed. */
  behindMs(monotonicMs: number): number {
    return shownAt(this.#target, monotonicMs) - stretchAt(this.#stretch, monotonicMs);
  }

  follow(target: Line, quality: Quality, monotonicMs: number): void {
    this.#setTarget(target, quality, monotonicMs);
    const shownMs = stretchAt(this.#stretch, monotonicMs);
    const { rate } = this.#target;
    const behindMs = shownAt(this.#target, monotonicMs) - shownMs;
    const { ratePpmMax, horizonMs } = this.#options;
    const limit = ratePpmMax * PPM;
    const slew = Math.min(1 + limit - rate, Math.max(1 - limit - rate, behindMs / horizonMs));
    const slewUntilMs = slew === 0 ? monotonicMs : monotonicMs + behindMs / slew;
    this.#stretch = { atMs: monotonicMs, shownMs, rate, slew, slewUntilMs };
  }

  /** Sets the clock to the target, even backwards: at startup, or on an operator's request. */
  step(target: Line, quality: Quality, monotonicMs: number): void {
    this.steps += 1;
    this.#setTarget(target, quality, monotonicMs);
    this.#stretch = { ...this.#target, slew: 0, slewUntilMs: monotonicMs };
  }

  /** Moves an unsynchronised clock along with the wall clock that it started from. */
  shift(byMs: number): void {
    this.#target = { ...this.#target, shownMs: this.#target.shownMs + byMs };
    this.#stretch = { ...this.#stretch, shownMs: this.#stretch.shownMs + byMs };
  }

  #setTarget(target: Line, quality: Quality, monotonicMs: number): void {
    const ageMs = Math.max(0, monotonicMs - target.atMs);
    this.#target = { ...reanchored(target, monotonicMs), rate: this.#bounded(target.rate) };
    this.#quality = { ...quality, uncertaintyMs: quality.uncertaintyMs + ageMs * quality.growthPpm * PPM };
  }

  #bounded(rate: number): number {
    const limit = (this.#options.ratePpmMax - SLEW_PPM_MIN) * PPM;
    return Math.min(1 + limit, Math.max(1 - limit, rate));
  }
}
