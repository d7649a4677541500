import type { LinkGap } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';

export interface LinkGapsOptions {
  brokerId: string;
  clock: Clock;
  /** Calls back when the journal does not take it. */
  publish: (gap: LinkGap, onRefused: () => void) => void;
}

/** Gathers what was given up for other brokers, so that a flood of drops is told of in a few messages. */
export class LinkGaps {
  readonly #options: LinkGapsOptions;
  /** By destination and cause: as many as the mesh has brokers, at most, for each cause. */
  readonly #waiting = new Map<string, LinkGap>();

  constructor(options: LinkGapsOptions) {
    this.#options = options;
  }

  note(to: string, cause: string, count: number): void {
    const { brokerId: node, clock } = this.#options;
    const nowMs = Math.round(clock.wallMs());
    this.#add({ node, to, cause, count, fromMs: nowMs, toMs: nowMs });
  }

  /** Publishes what was noted since the last time, and what was refused then. */
  tell(): void {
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
    // The wall clock may have gone back, and what was refused is older.
    known.fromMs = Math.min(known.fromMs, gap.fromMs);
    known.toMs = Math.max(known.toMs, gap.toMs);
  }
}
