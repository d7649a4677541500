import type { Logger } from 'pino';
import type { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import type { LogFs } from '../../../../core/base/wal/index.ts';
import type { Transport } from '../../transport/index.ts';
import type { NodeId } from '../raft/index.ts';
import type { LeaderDuties, Member, MemberChange, ReplicaStatus, StateMachine } from '../replica/index.ts';

export interface GroupNodeOptions {
  /** This gateway's name on the transport. */
  name: string;
  /** Folder of the group's log and snapshot. */
  directory: string;
  /**
   * The members of a new group, including this one; must be the same on each. A member that joins later lists the existing
   * members without itself, so that it accepts their connections, and waits to be added.
   */
  initialMembers: { name: string; address: string; role?: 'voter' | 'learner' }[];
  /** Overrides the members' replicated addresses, by name. */
  addresses?: ReadonlyMap<string, string>;
  /** Length of a Raft tick. Default 15, which gives elections after 150 to 285 ms of silence and heartbeats every 30 ms. */
  tickMs?: number;
  /** Length of a tick while a leader is known. Default and minimum: `tickMs`. */
  steadyTickMs?: number;
  /** Minimum ticks without a leader before an election. Default 10. */
  electionTicks?: number;
  /** Ticks between the leader's heartbeats. Default 2. */
  heartbeatTicks?: number;
  /** Lets the leader serve reads locally while its lease is valid; see ReplicaOptions. Default false. */
  leaseReads?: boolean;
  /** Log entries between two snapshots. Default 10,000. */
  checkpointEntries?: number;
}

export interface GroupNodeDeps {
  clock: Clock;
  random: Random;
  log: Logger;
  transport: Transport;
  machine: StateMachine;
  duties: LeaderDuties;
  /** The disk id recorded for a member in the replicated state; see boot-check.ts. */
  diskOf: (id: NodeId) => string | undefined;
  /** Rebuilds damaged storage, for a member that has no peers to copy the state from. Never rejects. */
  salvage?: () => Promise<void>;
  /** This learner has replaced the only voter, whose storage was damaged; entries that it had not received are lost. */
  onTakeover?: (peer: string) => Promise<void>;
  /** Default: the real disk. */
  fs?: LogFs;
}

export interface GroupEvents {
  changed: [index: number, change: unknown];
  restored: [index: number];
  role: [status: ReplicaStatus];
  members: [members: Member[]];
  /** This member is inactive until its disk recovers or, if the disk was lost, until it is added under a new id. */
  outside: [error: LatticeError];
  /**
   * This member's storage turned out to be an older copy, and a peer's state will replace it. Revision numbers read from the old copy may
   * refer to different changes in the peer's state.
   */
  rolledBack: [];
  /** This member has stopped permanently; the others can continue. */
  failed: [error: unknown];
}

/** One member of a Raft group as the rest of the gateway uses it. Calls reject with LatticeError. */
export interface Group {
  /** Resolves with the state machine's result. A request id is applied once, however often it is proposed. */
  propose(id: string, command: Uint8Array, timeoutMs: number): Promise<unknown>;
  read(query: unknown, consistency: 'linearizable' | 'lease' | 'serializable', timeoutMs: number): Promise<unknown>;
  changeMembers(changes: MemberChange[], timeoutMs: number): Promise<Member[]>;
  /** Asks the leader to transfer leadership to that member. The `role` event reports the outcome. */
  transferTo(name: string): void;
  /** Undefined until the member is active. */
  readonly status: ReplicaStatus | undefined;
}
