import { uptime } from 'node:os';
import { type Clock, repeat, type Timer } from '../../core/time/index.ts';

const LOOK_MS = 1_000;
/** The system tells how long it is up to 10 ms, and a look may be cut in two. */
const SLEPT_MS_MIN = 500;
const MS_PER_S = 1_000;

export interface SleepWatchOptions {
  clock: Clock;
  /** Time since the machine was started, its sleep with it; default that of the system. */
  uptimeMs?: (() => number) | undefined;
  onSlept: (forMs: number) => void;
}

/**
 * Notices that the machine has slept, as a laptop does with its lid closed. CLOCK_MONOTONIC stands still meanwhile, and mesh time goes by that;
 * the time since the start goes on (clock_gettime(2), CLOCK_BOOTTIME).
 */
export class SleepWatch {
  readonly #options: SleepWatchOptions;
  #aheadMs = 0;
  #looking: Timer | undefined;

  constructor(options: SleepWatchOptions) {
    this.#options = options;
  }

  start(): void {
    this.#aheadMs = this.#readAheadMs();
    this.#looking = repeat(this.#options.clock, LOOK_MS, () => {
      const aheadMs = this.#readAheadMs();
      const sleptMs = aheadMs - this.#aheadMs;
      this.#aheadMs = aheadMs;
      if (sleptMs >= SLEPT_MS_MIN) this.#options.onSlept(sleptMs);
    });
  }

  stop(): void {
    this.#looking?.cancel();
  }

  #readAheadMs(): number {
    const { clock, uptimeMs = () => uptime() * MS_PER_S } = this.#options;
    return uptimeMs() - clock.monotonicMs();
  }
}
