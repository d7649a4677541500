import type { Clock } from '../../../../core/time/index.ts';

/** A token bucket that refills in `periodMs`. It counts in shares of its capacity, since a quota can change. It may be overdrawn once. */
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
