/** Of a backlog that is made up for; see PacerOptions. */
export interface PacerOptions {
  /** Records a second, at first and at least. */
  ratePerSecondMin: number;
  ratePerSecondMax: number;
  /** Above this a store counts as strained, ms. */
  latencyMsMax: number;
}

/** By how much a strained store is relieved, and a store at ease is given more with each write. */
const DECREASE = 0.7;
const INCREASE = 0.1;
/** Seconds of the rate that may be spent at once. */
const BURST_S = 0.5;

/**
 * How quickly a backlog may go to a store that has to take live readings beside: a token bucket whose rate grows while the store answers
 * quickly and falls by a third when it does not (additive increase, multiplicative decrease: Chiu and Jain 1989).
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

  /** Takes so many records out of the bucket; how long to wait before they are sent, in ms. */
  take(records: number, nowMs: number): number {
    const sinceS = this.#filledMs === undefined ? BURST_S : (nowMs - this.#filledMs) / 1_000;
    this.#filledMs = nowMs;
    this.#tokens = Math.min(this.#ratePerSecond * BURST_S, this.#tokens + sinceS * this.#ratePerSecond) - records;
    return this.#tokens >= 0 ? 0 : (-this.#tokens / this.#ratePerSecond) * 1_000;
  }

  /** A write took so long; `isLiveLate`: what comes live had to wait meanwhile. */
  note(latencyMs: number, isLiveLate: boolean): void {
    const { ratePerSecondMin, ratePerSecondMax, latencyMsMax } = this.#options;
    const isStrained = latencyMs > latencyMsMax || isLiveLate;
    const next = isStrained ? this.#ratePerSecond * DECREASE : this.#ratePerSecond + INCREASE * ratePerSecondMax;
    this.#ratePerSecond = Math.min(ratePerSecondMax, Math.max(ratePerSecondMin, next));
  }
}
