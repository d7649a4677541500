import { type Clock, delay } from '../../../core/time/index.ts';
import type { Rewrites, TimeSeriesStore } from '../../outputs/index.ts';

const AGAIN_MS = 30_000;

/**
 * Finds out what each store does with a point that comes again, on which it depends whether a reading that was written twice counts once.
 * A store that was away may have come back with other settings, so it is looked at anew.
 */
export class RewriteProbes {
  readonly #clock: Clock;
  readonly #found = new Map<TimeSeriesStore, Rewrites>();
  readonly #looks = new Map<TimeSeriesStore, Promise<void>>();
  readonly #stopping = new AbortController();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `unknown` until it has been found out, and for stores that cannot be asked. */
  of(store: TimeSeriesStore): Rewrites {
    return this.#found.get(store) ?? 'unknown';
  }

  /** Goes on until the store answers; once at a time for each. */
  look(store: TimeSeriesStore): void {
    if (this.#looks.has(store) || this.#stopping.signal.aborted) return;
    const look = this.#look(store).finally(() => this.#looks.delete(store));
    this.#looks.set(store, look);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#looks.values());
  }

  async #look(store: TimeSeriesStore): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        this.#found.set(store, await store.probe(signal));
        return;
      } catch {
        // Why it does not answer is told by those who write to it.
        await delay(this.#clock, AGAIN_MS, signal);
      }
    }
  }
}
