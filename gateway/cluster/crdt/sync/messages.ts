import type { Bucket, Delta, DeltaEntry, Floor, ReplicaId, VersionVector } from '../core/index.ts';

/**
 * That a member knows `vector`, on its disk; or that all members of a site know `vector`, and its speaker `at`. It counts with who knows `at`:
 * then nothing is on its way any more that somebody wrote without knowing of `vector`.
 */
export interface Report {
  /** A gateway of the own site, or `site/` and the name of another site. */
  of: string;
  vector: VersionVector;
  at: VersionVector;
}

export type SyncMessage =
  /** What the sender has on its disk. With wantsReply, what it lacks is asked for. */
  | {
      type: 'digest';
      replica: ReplicaId;
      vector: VersionVector;
      wantsReply: boolean;
      /** Sums of the groups, when it has nothing that is not on its disk: whoever knows the same has to have the same. */
      groups?: Buffer;
      reports: readonly Report[];
    }
  | { type: 'delta'; delta: Delta }
  /** Intervals do not suffice: these are the sums of the groups at `vector`. */
  | (RepairStep & { type: 'groups'; groups: Buffer })
  | (RepairStep & { type: 'wantGroups'; groups: readonly number[] })
  | (RepairStep & { type: 'sums'; groups: readonly { group: number; sums: Buffer }[] })
  | (RepairStep & { type: 'wantBuckets'; buckets: readonly number[] })
  /** All that stands in these buckets by now (`at`), and what is new since `vector` in the others: the receiver then knows `at`. */
  | (RepairStep & {
      type: 'buckets';
      at: VersionVector;
      floor: Floor;
      buckets: readonly Bucket[];
      news: readonly DeltaEntry[];
    });

export interface RepairStep {
  /**
   * `missed`: the receiver may have things of which the sender forgot that they were removed. `diverged`: both know the same and have not the
   * same; then nothing is dropped, and what one lacks is put in.
   */
  cause: 'missed' | 'diverged';
  vector: VersionVector;
}

export type RepairMessage = Extract<SyncMessage, RepairStep>;

/** Why a message was left out whole. */
export const SYNC_REFUSALS = [
  /** Of no replica that is agreed on or was introduced. */
  'unknownReplica',
  /** A stamp too far ahead of the clock here. */
  'futureStamp',
  /** Malformed, or of what its sender cannot know. */
  'invalid',
  /** Larger than is taken. */
  'tooLarge',
  /** From nobody that is a peer. */
  'unknownPeer',
] as const;
export type SyncRefusal = (typeof SYNC_REFUSALS)[number];
