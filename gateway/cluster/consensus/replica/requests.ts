import { type ErrorCode, LatticeError } from '../../../../core/errors/index.ts';
import { type ConfChangeV2, type Message, RaftError, type RawNode, type ReadState } from '../raft/index.ts';
import { Proposals } from './proposals.ts';
import { Reads } from './reads.ts';
import type { ProposedRequest, ReplicaEffect, StateMachine } from './types.ts';

export interface RequestsOptions {
  raft: RawNode;
  machine: StateMachine;
  /** Tells this life of this member from every other one. */
  owner: number;
  /** A proposal or a question that nobody answered is put again after so many ticks. */
  retryTicks: number;
  requestsMax: number;
  tell: (effect: ReplicaEffect) => void;
}

/** What clients of this member have asked and not been answered yet. */
export class Requests {
  readonly #options: RequestsOptions;
  readonly #proposals: Proposals;
  readonly #reads: Reads;

  constructor(options: RequestsOptions) {
    this.#options = options;
    this.#proposals = new Proposals(options.retryTicks);
    this.#reads = new Reads(options.owner, options.retryTicks, (context) => options.raft.readIndex(context));
  }

  /** See Reads. */
  get confirmedSinceMs(): number {
    return this.#reads.confirmedSinceMs;
  }

  /** Requests that wait, and need ticks to be retried or to time out. */
  get size(): number {
    return this.#proposals.size + this.#reads.size;
  }

  propose(requests: readonly ProposedRequest[], tick: number): void {
    const admitted: ProposedRequest[] = [];
    for (const request of requests) if (!this.#hasNoRoom(request.id, admitted.length)) admitted.push(request);
    if (admitted.length === 0) return;
    const isProposed = this.offer(admitted.map(({ command }) => command));
    for (const { id, command, deadlineMs } of admitted) {
      const propose = (): boolean => this.offer([command]);
      this.#proposals.add(id, { deadlineMs, propose, isProposed, proposedAtTick: tick });
    }
  }

  /**
   * Once: a second try could undo what somebody else has changed in between. And not before `isSettled`: a leader that may have another change to
   * apply drops this one, and nobody is told.
   */
  proposeMembers(id: string, change: ConfChangeV2, deadlineMs: number, tick: number, isSettled: () => boolean): void {
    if (this.#hasNoRoom(id)) return;
    let isProposed = false;
    const propose = (): boolean => {
      // As if it were taken: it is tried again later, and does not hold up what is behind it.
      if (!isSettled()) return true;
      isProposed ||= this.raftTakes((raft) => raft.proposeConfChange(change));
      return isProposed;
    };
    this.#proposals.add(id, { deadlineMs, propose, isProposed: propose(), proposedAtTick: tick });
  }

  read(id: string, query: unknown, deadlineMs: number, tick: number, nowMs: number): void {
    if (!this.#hasNoRoom(id)) this.#reads.add({ id, query, deadlineMs }, tick, nowMs);
  }

  /** Answers once so much is applied here. */
  readAt(index: number, id: string, query: unknown, deadlineMs: number): void {
    if (!this.#hasNoRoom(id)) this.#reads.addConfirmed({ id, query, deadlineMs }, index);
  }

  /** Answers from the state as it is here. */
  readNow(id: string, query: unknown): void {
    try {
      this.#options.tell({ type: 'answer', id, answer: this.#options.machine.query(query) });
    } catch (error) {
      if (!(error instanceof LatticeError)) throw error;
      this.refuse(id, error.code, error.message);
    }
  }

  probe(tick: number, nowMs: number): void {
    this.#reads.probe(tick, nowMs);
  }

  /** See Reads. */
  distinct(message: Message): Message {
    return this.#reads.distinct(message);
  }

  confirm(state: ReadState, tick: number, nowMs: number): void {
    this.#reads.confirm(state, tick, nowMs);
  }

  answer(id: string | undefined, answer: unknown): void {
    if (id !== undefined && this.#proposals.settle(id)) this.#options.tell({ type: 'answer', id, answer });
  }

  refuseProposal(id: string | undefined, code: ErrorCode, reason: string): void {
    if (id !== undefined && this.#proposals.settle(id)) this.refuse(id, code, reason);
  }

  answerReads(appliedIndex: number): void {
    for (const { id, query } of this.#reads.ready(appliedIndex)) this.readNow(id, query);
  }

  onTick(tick: number, nowMs: number): void {
    this.#proposals.expire(nowMs, this.refuse);
    this.#reads.expire(nowMs, this.refuse);
    this.#proposals.retry(tick, false);
    this.#reads.retry(tick, nowMs, false);
  }

  /** Another leader, or another term: what was asked of the one before may be lost. */
  onLeader(tick: number, nowMs: number): void {
    this.#reads.forgetLease();
    this.#proposals.retry(tick, true);
    this.#reads.retry(tick, nowMs, true);
  }

  readonly refuse = (id: string, code: ErrorCode, reason: string): void => {
    this.#options.tell({ type: 'refuse', id, code, reason });
  };

  /** Whether Raft takes the commands, all of them. */
  offer(commands: readonly Uint8Array[]): boolean {
    return this.#options.raft.offer(commands) === undefined;
  }

  /** Whether Raft takes a proposal; it does not while there is no leader, or too much is under way. */
  raftTakes(propose: (raft: RawNode) => void): boolean {
    try {
      propose(this.#options.raft);
      return true;
    } catch (error) {
      if (error instanceof RaftError) return false;
      throw error;
    }
  }

  /** `more` are about to be added. */
  #hasNoRoom(id: string, more = 0): boolean {
    const { requestsMax } = this.#options;
    if (this.size + more < requestsMax) return false;
    this.refuse(
      id,
      'COORDINATION_REJECTED',
      `This gateway has reached its limit of ${requestsMax} requests in flight.`,
    );
    return true;
  }
}
