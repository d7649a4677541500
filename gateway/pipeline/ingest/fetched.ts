import type { InputRule, RuleHistory } from '../../../core/inputs/index.ts';
import type { ClockEra, FeedMessages } from '../../../core/protocol/index.ts';
import type { Outcomes } from '../accounting/index.ts';

export interface Fetched {
  origin: string;
  messages: FeedMessages;
  eras: readonly ClockEra[] | undefined;
  /** The history of the input rules that were added at run time, as the source broker reports it. Default: none. */
  rules?: RuleHistory;
  shards: readonly ShardProgress[];
  /** Messages received before this time come from a backlog. */
  backlogEndMs: number;
  /** Takes over the messages of slow rules, so that the rest of the batch does not wait for them. */
  slow?: SlowMessages | undefined;
  /** Awaited between two slices of decoding. Default: the next turn of the event loop. */
  pause?: () => Promise<void>;
}

export interface SlowMessages {
  /** Whether the message at this index is set aside, to be decoded later. */
  takes(at: number, topic: string, addedRules: readonly InputRule[]): boolean;
  /** Charges the `countWork` of a decoded message to its rule. */
  charge(topic: string, addedRules: readonly InputRule[], work: number): void;
}

/** This gateway's progress in reading one shard of a broker's feed; see `Arrival` in decoder-types.ts. */
export interface ShardProgress {
  counts: Outcomes | undefined;
  /** Messages below this offset may have been read before, by this gateway or another. */
  replayEnd: number;
  /** Messages below this offset arrived while another gateway owned the shard. */
  inheritedEnd: number;
  resumedMs: number | undefined;
  unseenMs?: number | undefined;
}
