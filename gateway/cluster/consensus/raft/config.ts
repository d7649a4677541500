import type { Random } from '../../../../core/base/random/index.ts';
import { RaftError } from './errors.ts';
import { isLocalTarget } from './message.ts';
import { NO_LIMIT } from './size.ts';
import { NONE, type NodeId, type Storage } from './types.ts';

/**
 * How a leader confirms its leadership before a read. Safe: a majority acknowledges a heartbeat first. LeaseBased: it trusts its
 * clock for an election timeout after the last quorum check. That needs no messages, but a clock jump or process pause can cause
 * stale reads. So can a leadership transfer, whose votes are granted during the old leader's lease.
 */
type ReadOnlyOption = 'ReadOnlySafe' | 'ReadOnlyLeaseBased';

type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export interface RaftConfig {
  /** This member's id: 1 or more, and never reused. */
  id: NodeId;
  /**
   * Ticks without a message from the leader before an election, randomised in [electionTick, 2 * electionTick). Must exceed
   * heartbeatTick, ideally tenfold, so that one lost heartbeat does not end a term.
   */
  electionTick: number;
  /** Ticks between the heartbeats of a leader. */
  heartbeatTick: number;
  /** Provides the hard state and members at startup, and the log throughout. */
  storage: Storage;
  /** Randomises election timeouts. Members must not share a seed, or they may split votes repeatedly. */
  random: Random;
  /** Last index that the application has already applied; entries up to it are not delivered again. Default: 0. */
  applied?: number;
  /** Persist and apply asynchronously, through messages to the local storage threads, instead of between ready() and advance(). */
  asyncStorageWrites?: boolean;
  /**
   * With asyncStorageWrites: a candidate requests votes only after its own vote is durable. If it asks immediately, as
   * etcd-io/raft does, it can win with the others' votes alone, forget its own in a power cut, and win the same term again with
   * different entries.
   */
  persistsBeforeVoteRequests?: boolean;
  /** Size limit for the entries in one MsgApp. At least one entry is always sent. */
  maxSizePerMsg: number;
  /** Size limit for committed entries delivered but not yet confirmed as applied. Default: maxSizePerMsg. */
  maxCommittedSizePerReady?: number;
  /** Size limit for a leader's uncommitted entries; further proposals are dropped. Default: no limit. */
  maxUncommittedEntriesSize?: number;
  /** Maximum MsgApp messages in flight to one member; 1 or more. */
  maxInflightMsgs: number;
  /** Maximum bytes in flight to one member; at least maxSizePerMsg. Default: no limit. */
  maxInflightBytes?: number;
  /** Maximum reads awaiting confirmation at a leader; further reads are dropped and counted. Default: 4,096. */
  maxPendingReads?: number;
  /** A leader steps down if no majority responds within an election timeout. */
  checkQuorum?: boolean;
  /**
   * Check that an election can be won before raising the term, so that a partitioned member does not disrupt the group (Ongaro's
   * Raft thesis, section 9.6).
   */
  preVote?: boolean;
  /** Default: ReadOnlySafe. ReadOnlyLeaseBased needs checkQuorum. */
  readOnlyOption?: ReadOnlyOption;
  /** Followers drop proposals instead of forwarding them to the leader. */
  disableProposalForwarding?: boolean;
  /** Accepts every membership change into the log, for applications that validate changes when applying them. */
  disableConfChangeValidation?: boolean;
  /** A leader steps down when it applies its own removal or demotion to learner. */
  stepDownOnRemoval?: boolean;
  /** Receives log lines. Without it, no log strings are built. */
  onLog?: LogSink;
}

export type LogSink = (level: LogLevel, message: string) => void;

export type ResolvedConfig = Required<Omit<RaftConfig, 'onLog'>> & { onLog: LogSink | undefined };

/** Throws RaftError invalidConfig for the first invalid setting. */
export function resolveConfig(config: RaftConfig): ResolvedConfig {
  const resolved: ResolvedConfig = {
    applied: 0,
    asyncStorageWrites: false,
    persistsBeforeVoteRequests: false,
    maxCommittedSizePerReady: config.maxSizePerMsg,
    maxUncommittedEntriesSize: NO_LIMIT,
    maxInflightBytes: NO_LIMIT,
    maxPendingReads: 4_096,
    checkQuorum: false,
    preVote: false,
    readOnlyOption: 'ReadOnlySafe',
    disableProposalForwarding: false,
    disableConfChangeValidation: false,
    stepDownOnRemoval: false,
    onLog: undefined,
    ...config,
  };
  check(resolved.id !== NONE && !isLocalTarget(resolved.id), 'id must be 1 or more, and not the id of a local thread');
  check(resolved.heartbeatTick > 0, 'heartbeatTick must be greater than 0');
  check(resolved.electionTick > resolved.heartbeatTick, 'electionTick must be greater than heartbeatTick');
  check(resolved.maxCommittedSizePerReady > 0, 'maxCommittedSizePerReady must be greater than 0');
  check(resolved.maxInflightMsgs > 0, 'maxInflightMsgs must be greater than 0');
  check(resolved.maxInflightBytes >= resolved.maxSizePerMsg, 'maxInflightBytes must be at least maxSizePerMsg');
  check(resolved.maxPendingReads > 0, 'maxPendingReads must be greater than 0');
  check(
    resolved.readOnlyOption === 'ReadOnlySafe' || resolved.checkQuorum,
    'checkQuorum must be on when readOnlyOption is ReadOnlyLeaseBased',
  );
  return resolved;
}

function check(holds: boolean, otherwise: string): void {
  if (!holds) throw new RaftError('invalidConfig', otherwise);
}
