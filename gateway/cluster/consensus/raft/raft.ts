import { type LogSink, type RaftConfig, type ResolvedConfig, resolveConfig } from './config.ts';
import { RaftInvariantError } from './errors.ts';
import { RaftLog } from './log/index.ts';
import { ReadOnly } from './read-only.ts';
import { ProgressTracker } from './tracker/index.ts';
import { type HardState, type Message, NONE, type NodeId, type ReadState, type Role, type SoftState } from './types.ts';

/**
 * A member's Raft state and the few operations common to all roles. The logic is in neighbouring files: transitions, election,
 * replication, reads, membership, and one per role.
 */
export class Raft {
  readonly id: NodeId;
  readonly config: ResolvedConfig;
  readonly log: RaftLog;
  readonly readOnly = new ReadOnly();
  readonly onLog: LogSink | undefined;
  tracker: ProgressTracker;

  term = 0;
  vote: NodeId = NONE;
  role: Role = 'StateFollower';
  lead: NodeId = NONE;
  /** Target of a leadership transfer in progress, or NONE. */
  leadTransferee: NodeId = NONE;

  /** Highest index that may hold an unapplied membership change. The next change must wait until it is applied. */
  pendingConfIndex = 0;
  /** Size of the leader's uncommitted entry data. May be an underestimate. */
  uncommittedBytes = 0;

  /** Ticks since the last message from the leader or, at a leader, since its last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** The current election timeout in ticks, chosen at random from [electionTick, 2 * electionTick). */
  randomizedElectionTimeout = 0;

  /** Outgoing messages that can be sent without waiting for a disk write. */
  messages: Message[] = [];
  /** Outgoing messages that are held until the pending log entries and vote are durable, because they acknowledge them. */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];
  /** Reads waiting for the term's first commit, before which the leader does not know the commit index. */
  earlyReads: Message[] = [];
  /** Reads dropped because maxPendingReads was reached. */
  readsDropped = 0;

  constructor(config: RaftConfig) {
    this.config = resolveConfig(config);
    this.id = config.id;
    this.onLog = config.onLog;
    this.log = new RaftLog(config.storage, this.config.maxCommittedSizePerReady);
    this.tracker = this.newTracker();
  }

  newTracker(): ProgressTracker {
    return new ProgressTracker(this.config.maxInflightMsgs, this.config.maxInflightBytes);
  }

  load({ term, vote, commit }: HardState): void {
    if (commit < this.log.committed || commit > this.log.lastIndex()) {
      throw new RaftInvariantError(
        `the commit index on disk, ${commit}, is out of [${this.log.committed}, ${this.log.lastIndex()}]`,
      );
    }
    this.log.committed = commit;
    this.term = term;
    this.vote = vote;
  }

  /**
   * Queues a message. Vote messages carry the term being voted on. All others get the sender's term, except requests forwarded to
   * the leader, which have none.
   */
  send(message: Message): void {
    if (message.from === NONE) message.from = this.id;
    switch (message.type) {
      case 'MsgVote':
      case 'MsgVoteResp':
      case 'MsgPreVote':
      case 'MsgPreVoteResp':
        if (message.term === 0) throw new RaftInvariantError(`${message.type} without a term`);
        break;
      default:
        if (message.term !== 0)
          throw new RaftInvariantError(`${message.type} has a term, ${message.term}, before sending`);
        if (message.type !== 'MsgProp' && message.type !== 'MsgReadIndex') message.term = this.term;
    }
    switch (message.type) {
      // These acknowledge that entries or a vote are durable, so they wait for the write.
      case 'MsgAppResp':
      case 'MsgVoteResp':
      case 'MsgPreVoteResp':
        this.messagesAfterAppend.push(message);
        break;
      default: {
        if (message.to === this.id) throw new RaftInvariantError(`${message.type} is addressed to its sender`);
        const waits = message.type === 'MsgVote' && this.config.persistsBeforeVoteRequests;
        (waits ? this.messagesAfterAppend : this.messages).push(message);
      }
    }
  }

  /** Resets the leader, timers, vote tally and progress for a new term or role. */
  reset(term: number): void {
    if (this.term !== term) {
      this.term = term;
      this.vote = NONE;
    }
    this.lead = NONE;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.randomizedElectionTimeout = this.config.electionTick + this.config.random.below(this.config.electionTick);
    this.leadTransferee = NONE;
    this.tracker.resetVotes();
    this.tracker.resetProgress(this.id, this.log.lastIndex());
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.readOnly.clear();
    this.earlyReads = [];
  }

  /** Whether this member may become leader: it is a voter and has no pending snapshot. */
  get promotable(): boolean {
    return this.tracker.progress.get(this.id)?.isLearner === false && this.log.unstable.snapshot === undefined;
  }

  /** Whether an entry of this term is committed. Until then, a new leader may not know the full commit index (Raft, section 8). */
  get committedInCurrentTerm(): boolean {
    return this.log.matchTerm(this.log.committed, this.term);
  }

  softState(): SoftState {
    return { lead: this.lead, role: this.role };
  }

  hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }
}
