import type { Bucket, Delta, DeltaEntry, Floor, ReplicaId, VersionVector } from '../core/index.ts';

/**
 * Reports that a gateway, or every gateway of a site, has the writes in `vector` on disk. `at` is the reporter's own version. The
 * receiver uses the report only once it has every write in `at`; then no write concurrent with `vector` is still in flight.
 */
export interface Report {
  /** The name of a gateway in our site, or `site/` followed by a remote site's name. */
  of: string;
  vector: VersionVector;
  at: VersionVector;
}

export type SyncMessage =
  /** Announces the sender's on-disk version vector. With `wantsReply`, it also requests the writes that the sender lacks. */
  | {
      type: 'digest';
      replica: ReplicaId;
      vector: VersionVector;
      wantsReply: boolean;
      /**
       * The top-level hashes of the sender's hash tree, sent only when it has no unflushed writes. Replicas at the same version
       * must agree on them.
       */
      groups?: Buffer;
      reports: readonly Report[];
    }
  | { type: 'delta'; delta: Delta }
  /** Starts a hash tree comparison when deltas do not suffice. Carries the top-level hashes at version `vector`. */
  | (RepairStep & { type: 'groups'; groups: Buffer })
  | (RepairStep & { type: 'wantGroups'; groups: readonly number[] })
  | (RepairStep & { type: 'sums'; groups: readonly { group: number; sums: Buffer }[] })
  | (RepairStep & { type: 'wantBuckets'; buckets: readonly number[] })
  /**
   * The full content of the differing hash buckets at version `at`, plus the other buckets' entries since `vector`. Brings the
   * receiver up to `at`.
   */
  | (RepairStep & {
      type: 'buckets';
      at: VersionVector;
      floor: Floor;
      buckets: readonly Bucket[];
      news: readonly DeltaEntry[];
    });

interface RepairStep {
  /**
   * `missed`: the receiver may hold values whose tombstones the sender has pruned. `diverged`: both have the same version but
   * different content; missing entries are then added and nothing is dropped.
   */
  cause: 'missed' | 'diverged';
  vector: VersionVector;
}

export type RepairMessage = Extract<SyncMessage, RepairStep>;

/** Reasons for rejecting a whole message. */
const SYNC_REFUSALS = [
  /** The message has writes from a replica that is not a known member and has not registered its id. */
  'unknownReplica',
  /** A timestamp too far ahead of the local clock. */
  'futureStamp',
  /** Malformed, or claims writes that its sender cannot know. */
  'invalid',
  'tooLarge',
  'unknownPeer',
] as const;
export type SyncRefusal = (typeof SYNC_REFUSALS)[number];

export interface Sending {
  type: 'send';
  to: string;
  message: SyncMessage;
}
