import { type Clock, delay } from '../../../core/base/time/index.ts';

const PAUSE_FACTOR = 9;
/**
 * After each piece of work, a site pauses for PAUSE_FACTOR times the work's duration, but at most this long. The cap keeps the pause below
 * the site's request timeout, even if the measured duration includes a suspension of the process.
 */
const PAUSE_MS_MAX = 10_000;

/** Limits each site to a tenth of the event loop, for work whose cost does not follow from the size of the request. */
export class TimeShare {
  readonly #clock: Clock;
  readonly #freeMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waits for the site's turn. `work` must be synchronous. */
  async run<T>(site: string, work: () => T): Promise<T> {
    const clock = this.#clock;
    const waitMs = (): number => (this.#freeMs.get(site) ?? 0) - clock.monotonicMs();
    while (waitMs() > 0) await delay(clock, waitMs());
    const startMs = clock.monotonicMs();
    try {
      return work();
    } finally {
      const endMs = clock.monotonicMs();
      this.#freeMs.set(site, endMs + Math.min(PAUSE_FACTOR * (endMs - startMs), PAUSE_MS_MAX));
    }
  }
}
