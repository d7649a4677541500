import type { Random } from '../../../../core/base/random/index.ts';
import {
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  type LogSink,
  type Message,
  NONE,
  type NodeId,
  RawNode,
  type Ready,
  type Role,
} from '../raft/index.ts';
import { ElectionBackoff } from './election-backoff.ts';
import { GroupState } from './group-state.ts';
import { HeldChanges } from './held-changes.ts';
import { LeasePromise } from './lease-promise.ts';
import { MemberLiveness } from './member-liveness.ts';
import { encodeContext } from './member-registry.ts';
import { Persistence } from './persistence.ts';
import { ReplicaStorage } from './replica-storage.ts';
import { Requests } from './requests.ts';
import { Succession } from './succession.ts';
import type {
  LeaderDuties,
  Recovered,
  ReplicaEffect,
  ReplicaEvent,
  ReplicaOptions,
  ReplicaStatus,
  StateMachine,
} from './types.ts';

const MIB = 1024 * 1024;
const SIZE_PER_MESSAGE_MAX = MIB;
const INFLIGHT_MESSAGES_MAX = 256;
const INFLIGHT_BYTES_MAX = 16 * MIB;
const UNCOMMITTED_BYTES_MAX = 64 * MIB;
/** How many election timeouts pass before a lost request is retried: 4 s at the default tick, within the usual request timeout of 5 s. */
const RETRY_ELECTIONS = 1.6;
/** How many election timeouts a leader waits for its followers' first responses, or for a transfer target, as disks may be slow. */
const LEADER_TIMEOUT_FACTOR = 8;
/** Fraction of the lease reserved for clock drift between members. More drift can make a lease read stale. */
const LEASE_DRIFT = 0.1;

export interface ReplicaDeps {
  machine: StateMachine;
  duties: LeaderDuties;
  random: Random;
  tickMs: number;
  onLog?: LogSink;
}

type ChangeMembers = Extract<ReplicaEvent, { type: 'changeMembers' }>;
type Read = Extract<ReplicaEvent, { type: 'read' }>;

/**
 * One member of a Raft group with its replicated state: events in, effects out. The host (gateway or simulator) executes the
 * effects in order and reports the results as events. A throw means that an invariant is broken and the member must stop.
 *
 * The write path is: propose, Raft, `persist`, majority, apply, `answer`. Raft holds back messages that depend on a write until
 * `persisted`.
 */
export class Replica {
  readonly id: NodeId;
  readonly #duties: LeaderDuties;
  readonly #heartbeatTicks: number;
  readonly #leaseReads: boolean;
  readonly #leaseMs: number;
  readonly #storage = new ReplicaStorage();
  readonly #recoveredIndex: number;
  readonly #raft: RawNode;
  readonly #persistence: Persistence;
  readonly #requests: Requests;
  readonly #succession: Succession;
  readonly #electionBackoff = new ElectionBackoff();
  readonly #attendance = new MemberLiveness();
  readonly #held = new HeldChanges();
  readonly #promise: LeasePromise | undefined;
  readonly #group: GroupState;
  #effects: ReplicaEffect[] = [];
  #tick = 0;
  #role: Role = 'StateFollower';
  #lead: NodeId = NONE;
  #term: number;
  /** Whether this member leads and has applied all commits of earlier terms. */
  #isActiveLeader = false;
  /** Whether a leadership transfer began in this term. If so, lease reads are unsafe: the target may be elected at any later time. */
  #mayBeSucceeded = false;
  /** Term of the last known leader. The terms between it and the current one count as failed elections. */
  #settledTerm: number;

  /** `recovered` is the state read from disk. For a new group, it is a snapshot that lists the initial members. */
  constructor(options: ReplicaOptions, deps: ReplicaDeps, recovered: Recovered) {
    const { id, electionTicks = 10, heartbeatTicks = 2, leaseReads = false, requestsMax = 1_024 } = options;
    const { checkpointEntries = 10_000, checkpointBytes = 16 * MIB, trailingEntries = 1_000 } = options;
    this.id = id;
    this.#heartbeatTicks = heartbeatTicks;
    this.#leaseReads = leaseReads;
    this.#promise = leaseReads ? new LeasePromise(electionTicks) : undefined;
    this.#leaseMs = (electionTicks - 1) * deps.tickMs * (1 - LEASE_DRIFT);
    this.#duties = deps.duties;
    const { snapshot, hardState, entries } = recovered;
    if (snapshot !== undefined) this.#storage.applySnapshot(snapshot);
    this.#storage.append(entries);
    this.#storage.setHardState(hardState);
    this.#recoveredIndex = this.#storage.lastIndex();
    const notify = (effect: ReplicaEffect): number => this.#effects.push(effect);
    const policy = { checkpointEntries, checkpointBytes, trailingEntries };
    this.#group = new GroupState({ machine: deps.machine, storage: this.#storage, policy, notify });
    if (snapshot !== undefined) this.#group.restore(snapshot);
    this.#term = hardState.term;
    this.#settledTerm = hardState.term;
    this.#persistence = new Persistence(this.#storage, hardState);
    this.#raft = new RawNode({
      id,
      electionTick: electionTicks,
      heartbeatTick: heartbeatTicks,
      storage: this.#storage,
      applied: this.#group.applied.index,
      asyncStorageWrites: true,
      persistsBeforeVoteRequests: true,
      maxSizePerMsg: SIZE_PER_MESSAGE_MAX,
      maxInflightMsgs: INFLIGHT_MESSAGES_MAX,
      maxInflightBytes: INFLIGHT_BYTES_MAX,
      maxUncommittedEntriesSize: UNCOMMITTED_BYTES_MAX,
      checkQuorum: true,
      preVote: true,
      readOnlyOption: 'ReadOnlySafe',
      stepDownOnRemoval: true,
      random: deps.random.fork('elections'),
      ...(deps.onLog === undefined ? {} : { onLog: deps.onLog }),
    });
    const retryTicks = RETRY_ELECTIONS * electionTicks;
    const owner = deps.random.next();
    this.#requests = new Requests({ raft: this.#raft, machine: deps.machine, owner, retryTicks, requestsMax, notify });
    this.#succession = new Succession(id);
  }

  get role(): Role {
    return this.#role;
  }

  get hasLeader(): boolean {
    return this.#lead !== NONE;
  }

  /**
   * Whether ticks would change nothing: this member leads a group of one, has applied its whole log, and has no request to retry
   * or lease to expire.
   */
  get isIdle(): boolean {
    const { applied, book, isTakingCheckpoint } = this.#group;
    const isApplied = applied.index === this.#storage.lastIndex() && !isTakingCheckpoint;
    const hasWork = this.#requests.size > 0 || this.#duties.isIdle !== true;
    return this.#isActiveLeader && book.list.length === 1 && isApplied && !hasWork;
  }

  get term(): number {
    return this.#term;
  }

  get status(): ReplicaStatus {
    const match = new Map<NodeId, number>();
    this.#raft.withProgress((id, progress) => match.set(id, progress.match));
    return {
      id: this.id,
      role: this.#role,
      term: this.#term,
      lead: this.#lead,
      leader: this.#group.book.nameOf(this.#lead),
      commit: this.#raft.basicStatus().hardState.commit,
      applied: this.#group.applied.index,
      members: this.#group.book.list.map((member) => ({ ...member, match: match.get(member.id) })),
    };
  }

  /** Whether the log found at startup is fully applied. A new leader may have truncated its uncommitted tail. */
  get hasRecovered(): boolean {
    return this.#group.applied.index >= Math.min(this.#recoveredIndex, this.#storage.lastIndex());
  }

  /** The durable log, for invariant checks. */
  get storage(): ReplicaStorage {
    return this.#storage;
  }

  /** The full membership state, for invariant checks. Equal on all members at the same applied index. */
  get membership(): Pick<GroupState, 'book' | 'confState'> {
    return this.#group;
  }

  step(event: ReplicaEvent, nowMs: number): ReplicaEffect[] {
    this.#take(event, nowMs);
    this.#mayBeSucceeded ||= this.#raft.isHandingOver;
    this.#drain(nowMs);
    for (let held = this.#held.next(this.#raft); held !== undefined; held = this.#held.next(this.#raft)) {
      const change = held;
      this.#requests.raftTakes((raft) => raft.step(change));
      this.#drain(nowMs);
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #take(event: ReplicaEvent, nowMs: number): void {
    switch (event.type) {
      case 'tick':
        this.#onTick(event.electionTicks, nowMs);
        break;
      case 'message':
        this.#attendance.heard(event.message.from, this.#tick);
        if (this.#promise?.forbids(event.message, this.#term, this.#tick)) break;
        if (this.#held.holds(event.message, this.#raft)) break;
        // Drop messages that Raft rejects, such as those from a removed member or proposals that it cannot accept now.
        this.#requests.raftTakes((raft) => raft.step(this.#requests.distinct(event.message)));
        break;
      case 'persisted':
        this.#persistence.persisted();
        break;
      case 'checkpointed':
        this.#group.checkpointed(event.index, this.#awaitedIndex);
        break;
      case 'propose':
        this.#requests.propose(event.requests, this.#tick);
        break;
      case 'read':
        this.#read(event, nowMs);
        break;
      case 'changeMembers':
        this.#changeMembers(event);
        break;
      case 'transfer':
        this.#raft.transferLeader(event.to);
        break;
      case 'stand':
        this.#raft.campaign();
        break;
      case 'unreachable':
        this.#raft.reportUnreachable(event.peer);
        break;
      case 'dead':
        this.#onDead(event.peer);
        break;
      case 'snapshotSent':
        this.#raft.reportSnapshot(event.to, event.ok);
        break;
    }
  }

  #onTick(electionTicks: number | undefined, nowMs: number): void {
    this.#tick += 1;
    const isWritingVote = this.#role !== 'StateLeader' && this.#persistence.isWritingVote;
    const failedElections = this.#role === 'StateCandidate' ? this.#term - this.#settledTerm - 1 : 0;
    const ticks = this.#electionBackoff.countOf(electionTicks ?? 1, isWritingVote, failedElections);
    this.#raft.tick(this.#hasLongTimeout ? ticks / LEADER_TIMEOUT_FACTOR : ticks);
    this.#group.takeCheckpoint();
    const mayStand = this.#lead === NONE && this.#role === 'StateFollower';
    if (this.#succession.isDue(this.#tick) && mayStand) this.#raft.campaign();
    this.#requests.onTick(this.#tick, nowMs);
    if (!this.#isActiveLeader) return;
    for (const command of this.#duties.due(nowMs)) this.#requests.offer([command]);
    if (this.#leaseReads && this.#tick % this.#heartbeatTicks === 0) this.#requests.probe(this.#tick, nowMs);
  }

  /**
   * Whether the leader uses the longer timeout: until it has applied all commits of earlier terms, or while the target of a
   * leadership transfer is reachable. An unreachable target must time out quickly, since proposals are blocked until then.
   */
  get #hasLongTimeout(): boolean {
    if (this.#role !== 'StateLeader') return false;
    let isPatient = !this.#isActiveLeader;
    if (!this.#raft.isHandingOver) return isPatient;
    const { leadTransferee } = this.#raft.basicStatus();
    this.#raft.withProgress((id, { state }) => {
      if (id === leadTransferee) isPatient ||= state === 'StateReplicate';
    });
    return isPatient;
  }

  /**
   * Handles the exit of a member's process. If it was the leader, forget it, so that this member can vote and campaign without
   * waiting for the election timeout. Members campaign in turn to avoid split votes.
   */
  #onDead(peer: NodeId): void {
    this.#attendance.left(peer);
    this.#raft.reportUnreachable(peer);
    if (peer !== this.#lead || this.#leaseReads) return;
    this.#raft.forgetLeader();
    this.#succession.leaderDied(peer, this.#group.confState.voters, this.#tick);
  }

  #read({ id, query, consistency, deadlineMs }: Read, nowMs: number): void {
    if (consistency === 'serializable') {
      // Applies the committed entries before reading, which has not happened yet if this read is the first event after a start.
      this.#drain(nowMs);
      this.#requests.readNow(id, query);
    } else if (consistency === 'lease' && this.#hasLease(nowMs)) {
      // Wait until the commit index is applied here: followers may be ahead of a leader with a slow disk, and clients may have
      // read from them.
      this.#requests.readAt(this.#raft.basicStatus().hardState.commit, id, query, deadlineMs);
    } else {
      this.#requests.read(id, query, deadlineMs, this.#tick, nowMs);
    }
  }

  #hasLease(nowMs: number): boolean {
    if (!this.#leaseReads || !this.#isActiveLeader || this.#mayBeSucceeded) return false;
    return nowMs - this.#requests.confirmedSinceMs < this.#leaseMs;
  }

  /** The first entry that followers still need. Infinity unless this member leads. */
  get #awaitedIndex(): number {
    const isLeader = this.#role === 'StateLeader';
    return isLeader ? this.#attendance.awaitedIndex(this.#raft, this.#tick) : Number.POSITIVE_INFINITY;
  }

  #changeMembers({ id, changes, deadlineMs }: ChangeMembers): void {
    const planned = this.#group.book.plan(changes);
    const isJoint = this.#group.confState.votersOutgoing.length > 0;
    if (typeof planned === 'string' || isJoint || (this.#isActiveLeader && this.#raft.isChangingMembers)) {
      const reason = typeof planned === 'string' ? planned : 'Another membership change is in progress.';
      this.#requests.refuse(id, 'MEMBER_CHANGE_REFUSED', reason);
      return;
    }
    const context = encodeContext({ requestId: id, added: planned.added });
    const change = { transition: 'ConfChangeTransitionAuto' as const, changes: planned.changes, context };
    // Propose only once this term's first entry is applied, or if there is no leader, in which case Raft rejects the proposal
    // anyway.
    const isSettled = (): boolean => this.#lead === NONE || this.#group.applied.term === this.#term;
    this.#requests.proposeMembers(id, change, deadlineMs, this.#tick, isSettled);
  }

  #drain(nowMs: number): void {
    do {
      while (this.#raft.hasReady()) this.#handle(this.#raft.ready(), nowMs);
      for (let done = this.#persistence.next(); done !== undefined; done = this.#persistence.next()) {
        this.#written(done);
      }
    } while (this.#raft.hasReady());
    this.#requests.answerReads(this.#group.applied.index);
  }

  #handle(ready: Ready, nowMs: number): void {
    if (ready.softState !== undefined || ready.hardState !== undefined) this.#noteRole(ready, nowMs);
    for (const state of ready.readStates) this.#requests.confirm(state, this.#tick, nowMs);
    for (const message of ready.messages) {
      if (message.to === LOCAL_APPEND_THREAD) this.#write(message);
      else if (message.to === LOCAL_APPLY_THREAD) this.#apply(message, nowMs);
      else this.#effects.push({ type: 'send', message });
    }
  }

  #noteRole({ softState, hardState }: Ready, nowMs: number): void {
    const term = hardState?.term ?? this.#term;
    const { role, lead } = softState ?? { role: this.#role, lead: this.#lead };
    const isOtherLead = term !== this.#term || lead !== this.#lead;
    if (term !== this.#term) this.#mayBeSucceeded = false;
    if (!isOtherLead && role === this.#role) return;
    this.#term = term;
    this.#role = role;
    this.#lead = lead;
    if (lead !== NONE) this.#settledTerm = term;
    if (this.#isActiveLeader && (role !== 'StateLeader' || isOtherLead)) {
      this.#isActiveLeader = false;
      this.#duties.end();
    }
    this.#effects.push({ type: 'role', role, term, lead });
    if (lead === NONE || !isOtherLead) return;
    this.#succession.settled();
    this.#requests.onLeader(this.#tick, nowMs);
  }

  #write(message: Message): void {
    const batch = this.#persistence.take(message);
    if (batch !== undefined) this.#effects.push({ type: 'persist', batch });
  }

  #written({ snapshot, responses = [] }: Message): void {
    if (snapshot !== undefined) {
      this.#group.restore(snapshot);
      this.#effects.push({ type: 'restored', index: snapshot.metadata.index }, this.#group.membersEffect());
    }
    for (const response of responses) {
      // Pass our own responses back to Raft, ignoring the rejection that occurs if this member was removed meanwhile.
      if (response.to === this.id) this.#requests.raftTakes((raft) => raft.step(response));
      else this.#effects.push({ type: 'send', message: response });
    }
  }

  #apply(message: Message, nowMs: number): void {
    const wasMember = this.#group.book.nameOf(this.#lead) !== undefined;
    this.#group.apply(message.entries, this.#raft, this.#requests);
    // Treat a removed leader as dead, so that an election starts without waiting for the timeout.
    const isLeadGone = wasMember && this.#group.book.nameOf(this.#lead) === undefined;
    if (isLeadGone && this.#lead !== this.id) this.#onDead(this.#lead);
    if (this.#role === 'StateLeader' && !this.#isActiveLeader && this.#group.applied.term === this.#term) {
      this.#isActiveLeader = true;
      this.#duties.begin(nowMs);
    }
    this.#group.checkpointIfDue();
    for (const response of message.responses ?? []) this.#raft.step(response);
  }
}
