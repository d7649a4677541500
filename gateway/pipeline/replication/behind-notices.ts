import type { DurableLog } from '../../../core/wal/index.ts';
import type { Replicator } from './replicator.ts';

export interface BehindNoticesOptions {
  replicator: Pick<Replicator, 'lacking'>;
  log: Pick<DurableLog, 'durablePosition'>;
  /** The store group, whose members are the first `members` stores of the replicator. */
  group: { noteBehind(places: readonly number[]): Promise<void> };
  members: number;
}

/** Tells a store group which of its members lag behind, since the members cannot see what this gateway still buffers for them. */
export class BehindNotices {
  readonly #options: BehindNoticesOptions;
  /** The log's end at the last check; a store that keeps up has reached it by now. */
  #position = 0;

  constructor(options: BehindNoticesOptions) {
    this.#options = options;
  }

  /** Call every few seconds. */
  look(): void {
    const { replicator, log, group, members } = this.#options;
    const behind = replicator.lacking(this.#position).filter((place) => place < members);
    this.#position = log.durablePosition;
    // Ignores a failure: if no member is reachable, none serves queries either, and the next check retries.
    if (behind.length > 0) group.noteBehind(behind).catch(() => {});
  }
}
