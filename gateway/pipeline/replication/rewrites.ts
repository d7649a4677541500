import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { Rewrites, TimeSeriesStore } from '../../outputs/index.ts';

const AGAIN_MS = 30_000;

/** Probes whether each store deduplicates points. A store is probed again after an outage, since its settings may have changed. */
export class RewriteProbes {
  readonly #clock: Clock;
  readonly #found = new Map<TimeSeriesStore, Rewrites>();
  readonly #looks = new Map<TimeSeriesStore, Promise<void>>();
  readonly #stopping = new AbortController();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  of(store: TimeSeriesStore): Rewrites {
    return this.#found.get(store) ?? 'unknown';
  }

  /** Checks in the background whether the store deduplicates points, retrying until it responds. One check runs per store at a time. */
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
        // Retries without logging, since the regular writes already report the store's failure.
        await delay(this.#clock, AGAIN_MS, signal);
      }
    }
  }
}
