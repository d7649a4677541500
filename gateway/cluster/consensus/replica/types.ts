import type { ErrorCode } from '../../../../core/base/errors/index.ts';
import type { Entry, HardState, Message, NodeId, Role, Snapshot } from '../raft/index.ts';

/**
 * The replicated state machine: the same commands in the same order give the same state on every member. `apply` must be
 * deterministic and must not throw for any input.
 */
export interface StateMachine {
  apply(command: Uint8Array, index: number): Applied;
  /** Answers a read of the present state; throws LatticeError. */
  query(query: unknown): unknown;
  /** The current state in chunks. Commands may be applied between chunks without affecting the result. */
  snapshot(): Iterable<Uint8Array>;
  /** Replaces the state with a snapshot. Throws if the snapshot is corrupt. */
  restore(snapshot: Uint8Array): void;
}

export interface Applied {
  /** The request id in the command. Its proposer receives `answer`. */
  id: string | undefined;
  answer: unknown;
  /** The event for watchers; undefined if nothing changed. */
  change?: unknown;
}

/** Leader-only work besides replication, such as expiring leases. Times are monotonic ms. */
export interface LeaderDuties {
  /** Called once this member leads and has applied all commits of earlier terms. */
  begin(nowMs: number): void;
  end(): void;
  /** Commands to propose now. */
  due(nowMs: number): Uint8Array[];
  /** True if `due` will return no commands until another command is applied. */
  readonly isIdle?: boolean;
}

export interface Member {
  id: NodeId;
  name: string;
  /** host:port of its transport. */
  address: string;
  role: 'voter' | 'learner';
}

export type MemberChange =
  { change: 'add'; name: string; address: string; role: 'voter' | 'learner' } | { change: 'remove'; name: string };

export interface ProposedRequest {
  /** Must equal the id that the state machine finds in the command. */
  id: string;
  command: Uint8Array;
  deadlineMs: number;
}

export type ReplicaEvent =
  /** A tick of the logical clock. It advances the election timer by `electionTicks`, which may be a fraction and defaults to 1. */
  | { type: 'tick'; electionTicks?: number }
  | { type: 'message'; message: Message }
  /** The oldest `persist` effect that was not yet confirmed has been written to disk. */
  | { type: 'persisted' }
  /** The checkpoint at `index` is durable, so the log can be compacted. */
  | { type: 'checkpointed'; index: number }
  /** Each request becomes its own entry; they are replicated in one message. */
  | { type: 'propose'; requests: readonly ProposedRequest[] }
  | {
      type: 'read';
      id: string;
      query: unknown;
      consistency: 'linearizable' | 'lease' | 'serializable';
      deadlineMs: number;
    }
  | { type: 'changeMembers'; id: string; changes: MemberChange[]; deadlineMs: number }
  | { type: 'transfer'; to: NodeId }
  /** Starts an election now. Used by a group's only member. */
  | { type: 'stand' }
  /** A message could not be sent, so the leader falls back to probing that member. */
  | { type: 'unreachable'; peer: NodeId }
  /** The member's process has exited: its machine refuses connections. Never reported for a member that is merely silent. */
  | { type: 'dead'; peer: NodeId }
  | { type: 'snapshotSent'; to: NodeId; ok: boolean };

/** Written as one record and fsynced before the messages that depend on it are sent. */
export interface PersistBatch {
  hardState: HardState | undefined;
  entries: Entry[];
  snapshot: Snapshot | undefined;
}

export type ReplicaEffect =
  | { type: 'send'; message: Message }
  /** Writes a batch to disk. The host must write batches in order, and confirm each with one `persisted` event. */
  | { type: 'persist'; batch: PersistBatch }
  | { type: 'checkpoint'; snapshot: Snapshot }
  | { type: 'answer'; id: string; answer: unknown }
  | { type: 'refuse'; id: string; code: ErrorCode; reason: string }
  | { type: 'changed'; index: number; change: unknown }
  /** A leader's snapshot replaced the state, so watchers must reread it. */
  | { type: 'restored'; index: number }
  | { type: 'role'; role: Role; term: number; lead: NodeId }
  | { type: 'members'; members: Member[] };

export interface Recovered {
  snapshot: Snapshot | undefined;
  hardState: HardState;
  entries: Entry[];
}

export interface ReplicaOptions {
  id: NodeId;
  /** Minimum ticks without a leader before an election; randomised up to twice this, less one. Default 10. */
  electionTicks?: number;
  /** Ticks between two heartbeats of the leader. Default 2. */
  heartbeatTicks?: number;
  /**
   * Lets the leader serve `lease` reads locally if a majority has responded within the minimum election timeout, less a tenth for
   * clock drift. More drift can make such reads stale. After a transfer request, the leader uses ReadIndex until the next term.
   * With this option, a crashed leader is not replaced immediately, since its lease may still be valid. Default false.
   */
  leaseReads?: boolean;
  /** Entries between two checkpoints. Default 10,000. */
  checkpointEntries?: number;
  /** Bytes of entries between two checkpoints. Default 16 MiB. */
  checkpointBytes?: number;
  /** Entries kept behind a checkpoint for members that lag a little. Default 1,000. */
  trailingEntries?: number;
  /** Maximum requests in flight at this member; further ones are rejected. Default 1,024. */
  requestsMax?: number;
}

export interface ReplicaStatus {
  id: NodeId;
  role: Role;
  term: number;
  lead: NodeId;
  leader: string | undefined;
  commit: number;
  applied: number;
  /** The members as this replica knows them. Only the leader knows each one's `match` index. */
  members: (Member & { match: number | undefined })[];
}
