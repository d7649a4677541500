/** The bucket's capacity, in seconds at the current rate. */
const BURST_S = 0.5;

/** Limits an average rate by delaying the caller. It starts full, so a burst after a quiet time is not delayed. */
export class TokenBucket {
  ratePerSecond: number;
  #tokens = 0;
  #filledMs: number | undefined;

  constructor(ratePerSecond: number) {
    this.ratePerSecond = ratePerSecond;
  }

  /** Takes tokens, and returns the delay in ms before they may be used. `nowMs` is monotonic. */
  take(tokens: number, nowMs: number): number {
    const sinceS = this.#filledMs === undefined ? BURST_S : (nowMs - this.#filledMs) / 1_000;
    this.#filledMs = nowMs;
    this.#tokens = Math.min(this.ratePerSecond * BURST_S, this.#tokens + sinceS * this.ratePerSecond) - tokens;
    return this.#tokens >= 0 ? 0 : (-this.#tokens / this.ratePerSecond) * 1_000;
  }
}
