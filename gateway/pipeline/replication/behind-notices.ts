import type { DurableLog } from '../../../core/wal/index.ts';
import type { Replicator } from './replicator.ts';

export interface BehindNoticesOptions {
  replicator: Pick<Replicator, 'lacking'>;
  log: Pick<DurableLog, 'durablePosition'>;
  /** The first stores of the replicator. */
  group: { noteBehind(places: readonly number[]): Promise<void> };
  members: number;
}

/** Tells a group of stores which of them lack readings: none of them knows what it could not take, or what waits for it here. */
export class BehindNotices {
  readonly #options: BehindNoticesOptions;
  /** The end of the log at the last look: a store that keeps up has all of that by now. */
  #position = 0;

  constructor(options: BehindNoticesOptions) {
    this.#options = options;
  }

  /** To be called every few seconds. */
  look(): void {
    const { replicator, log, group, members } = this.#options;
    const behind = replicator.lacking(this.#position).filter((place) => place < members);
    this.#position = log.durablePosition;
    // When nobody answers nobody is asked either, and the next look tells again.
    if (behind.length > 0) group.noteBehind(behind).catch(() => {});
  }
}
