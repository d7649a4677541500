import type { Clock } from '../../core/base/time/index.ts';
import type { LinkGap } from '../../core/protocol/index.ts';

export interface LinkGapsOptions {
  brokerId: string;
  clock: Clock;
  /** Calls `onRefused` if the journal write fails. */
  publish: (gap: LinkGap, onRefused: () => void) => void;
}

/** Aggregates dropped link messages, so that many drops produce few reports. */
export class LinkGaps {
  readonly #options: LinkGapsOptions;
  /** Unpublished gaps, keyed by cause and destination, so that the number of brokers limits the map's size. */
  readonly #waiting = new Map<string, LinkGap>();

  constructor(options: LinkGapsOptions) {
    this.#options = options;
  }

  note(to: string, cause: string, count: number): void {
    const { brokerId: node, clock } = this.#options;
    const nowMs = Math.round(clock.wallMs());
    this.#add({ node, to, cause, count, fromMs: nowMs, toMs: nowMs });
  }

  /** Publishes the pending gaps. Failed ones are retried by the next call. */
  flush(): void {
    const gaps = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const gap of gaps) this.#options.publish(gap, () => this.#add(gap));
  }

  #add(gap: LinkGap): void {
    const key = `${gap.cause} ${gap.to}`;
    const known = this.#waiting.get(key);
    if (known === undefined) {
      this.#waiting.set(key, gap);
      return;
    }
    known.count += gap.count;
    // Widen the time range both ways: the wall clock may have stepped back, and a retried gap is older.
    known.fromMs = Math.min(known.fromMs, gap.fromMs);
    known.toMs = Math.max(known.toMs, gap.toMs);
  }
}
