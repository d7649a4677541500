export interface PacerOptions {
  /** The initial and minimum rate, in records per second. */
  ratePerSecondMin: number;
  ratePerSecondMax: number;
  /** A write that takes longer than this reduces the backfill rate. */
  latencyMsMax: number;
}

const DECREASE = 0.7;
const INCREASE = 0.1;
/** The bucket's capacity, in seconds at the current rate. */
const BURST_S = 0.5;

/**
 * Paces backfill so that live writes keep flowing: a token bucket whose rate follows the store's latency, with additive increase
 * and multiplicative decrease (Chiu and Jain 1989).
 */
export class Pacer {
  readonly #options: PacerOptions;
  #ratePerSecond: number;
  #tokens = 0;
  #filledMs: number | undefined;

  constructor(options: PacerOptions) {
    this.#options = options;
    this.#ratePerSecond = options.ratePerSecondMin;
  }

  get ratePerSecond(): number {
    return this.#ratePerSecond;
  }

  /** Takes tokens, and returns the delay in ms before the records may be sent. */
  take(records: number, nowMs: number): number {
    const sinceS = this.#filledMs === undefined ? BURST_S : (nowMs - this.#filledMs) / 1_000;
    this.#filledMs = nowMs;
    this.#tokens = Math.min(this.#ratePerSecond * BURST_S, this.#tokens + sinceS * this.#ratePerSecond) - records;
    return this.#tokens >= 0 ? 0 : (-this.#tokens / this.#ratePerSecond) * 1_000;
  }

  /** Adjusts the rate after a backfill write. `isLiveLate`: live records were delayed during this write. */
  note(latencyMs: number, isLiveLate: boolean): void {
    const { ratePerSecondMin, ratePerSecondMax, latencyMsMax } = this.#options;
    const isStrained = latencyMs > latencyMsMax || isLiveLate;
    const next = isStrained ? this.#ratePerSecond * DECREASE : this.#ratePerSecond + INCREASE * ratePerSecondMax;
    this.#ratePerSecond = Math.min(ratePerSecondMax, Math.max(ratePerSecondMin, next));
  }
}
