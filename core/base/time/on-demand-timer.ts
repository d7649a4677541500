import type { Clock, Timer } from './clock.ts';

/** Calls back `delayMs` after `arm`, so that an idle process is not woken. Calls never overlap. */
export class OnDemandTimer implements Timer {
  readonly #clock: Clock;
  readonly #delayMs: number;
  readonly #callback: () => void | Promise<void>;
  readonly #precision: 'coarse' | undefined;
  #timer: Timer | undefined;
  #isArmed = false;
  #isRunning = false;
  #isCancelled = false;

  constructor(clock: Clock, delayMs: number, callback: () => void | Promise<void>, precision?: 'coarse') {
    this.#precision = precision;
    this.#clock = clock;
    this.#delayMs = delayMs;
    this.#callback = callback;
  }

  /** Does nothing while it is armed. During a call, the delay counts from that call's end. */
  arm(): void {
    if (this.#isArmed) return;
    this.#isArmed = true;
    if (!this.#isRunning) this.#schedule();
  }

  /** Permanent: the timer cannot be armed again. */
  cancel(): void {
    this.#isCancelled = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (!this.#isCancelled) this.#timer = this.#clock.setTimer(this.#delayMs, () => void this.#run(), this.#precision);
  }

  async #run(): Promise<void> {
    this.#isArmed = false;
    this.#isRunning = true;
    try {
      const work = this.#callback();
      if (work !== undefined) await work;
    } finally {
      this.#isRunning = false;
      if (this.#isArmed) this.#schedule();
    }
  }
}
