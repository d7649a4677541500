import type { RuleHistory } from '../../../core/inputs/index.ts';
import type { ClockEra, FeedMessages } from '../../../core/protocol/index.ts';
import type { Outcomes } from '../accounting/index.ts';

export interface Fetched {
  origin: string;
  messages: FeedMessages;
  eras: readonly ClockEra[] | undefined;
  /** The origin's added input rules. Default: none. */
  rules?: RuleHistory;
  shards: readonly ShardProgress[];
  /** Messages received before this time come from a backlog. */
  backlogEndMs: number;
}

/** The reader's progress in a shard; see `Arrival`. */
export interface ShardProgress {
  counts: Outcomes;
  /** Offsets below it may be replays. */
  replayEnd: number;
  /** Offsets below it are inherited. */
  inheritedEnd: number;
  resumedMs: number | undefined;
}
