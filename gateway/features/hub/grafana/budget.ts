import type { Clock } from '../../../../core/base/time/index.ts';

/**
 * A token bucket that refills from empty to full in `periodMs`. Charges are fractions of the capacity (1 is a full bucket), since the quota
 * behind it can change. A charge may exceed what is left; `isSpent` is then true until the debt has been refilled.
 */
export class Budget {
  readonly #clock: Clock;
  readonly #periodMs: number;
  #fullMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, periodMs: number) {
    this.#clock = clock;
    this.#periodMs = periodMs;
  }

  get isSpent(): boolean {
    return this.#fullMs - this.#clock.monotonicMs() >= this.#periodMs;
  }

  charge(share: number): void {
    this.#fullMs = Math.max(this.#fullMs, this.#clock.monotonicMs()) + share * this.#periodMs;
  }
}
