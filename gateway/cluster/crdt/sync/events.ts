import type { Random } from '../../../../core/base/random/index.ts';
import type { Delta, ReplicaId, State } from '../core/index.ts';
import type { Sending, SyncMessage, SyncRefusal } from './messages.ts';

export interface SyncConfig {
  site: string;
  /** This gateway's name. */
  name: string;
  /** Interval between requests to one peer for the writes that we lack; half of it is random jitter. */
  pullIntervalMs: number;
  /** How long an out-of-order delta waits before the missing writes are requested. */
  gapTimeoutMs: number;
  /** After startup, how long a replica waits for all peers to report which of its writes they know, before it sends new ones. */
  silenceMsMax: number;
  /** Maximum deltas buffered while waiting to be merged. When full, the oldest is dropped and later requested again. */
  heldMax: number;
  entriesPerStep: number;
}

export const SYNC_DEFAULTS = {
  pullIntervalMs: 2_000,
  gapTimeoutMs: 200,
  silenceMsMax: 2_000,
  heldMax: 64,
  entriesPerStep: 4_000,
};

export interface SyncDeps {
  state: State;
  random: Random;
  /** Feeds a delta's greatest timestamp to the hybrid logical clock; false if it is too far in the future. */
  acceptsTimestamp: (stampMs: number, peer: string) => boolean;
  /** Whether the replica belongs to a known gateway, and so may write. */
  isAgreed: (replica: ReplicaId) => boolean;
  newReplica: () => ReplicaId;
}

export type SyncEvent =
  /** `peers` are reachable now. The `required` replicas must all have seen a tombstone before it is pruned. */
  | { type: 'peers'; peers: readonly string[]; required: readonly string[] }
  | { type: 'message'; from: string; message: SyncMessage }
  /** Persists new writes, and then sends the messages that wait for them. */
  | { type: 'flush' }
  | { type: 'persisted' }
  /** The disk write failed, and is retried with the next flush. */
  | { type: 'persistFailed' }
  | { type: 'tick' }
  /** Requests these peers' version vectors now, ahead of the next periodic pull. */
  | { type: 'pull'; peers: readonly string[] }
  /** Merges the next batch of a large delta. */
  | { type: 'continue' };

export type SyncEffect =
  | Sending
  /** Asks the host to write the delta to disk and to report back with a `persisted` or `persistFailed` event. */
  | { type: 'persist'; delta: Delta }
  /** Requests a `continue` event after yielding to the event loop. */
  | { type: 'continue' }
  /** This replica lost some of its own writes that peers have, so it continues under a new id. The host must persist that id first. */
  | { type: 'renamed'; from: ReplicaId; to: ReplicaId }
  | { type: 'refused'; peer: string; reason: SyncRefusal }
  /** Two replicas have the same version but different content. A repair follows. */
  | { type: 'diverged'; peer: string };
