import { type ErrorCode, LatticeError } from '../../../../core/base/errors/index.ts';
import { type ConfChangeV2, type Message, RaftError, type RawNode, type ReadState } from '../raft/index.ts';
import { Proposals } from './proposals.ts';
import { Reads } from './reads.ts';
import type { ProposedRequest, ReplicaEffect, StateMachine } from './types.ts';

export interface RequestsOptions {
  raft: RawNode;
  machine: StateMachine;
  /** A number that identifies this run of this member, so that responses to the reads of an earlier run are ignored. */
  owner: number;
  /** An unanswered proposal or read is retried after this many ticks. */
  retryTicks: number;
  requestsMax: number;
  notify: (effect: ReplicaEffect) => void;
}

export class Requests {
  readonly #options: RequestsOptions;
  readonly #proposals: Proposals;
  readonly #reads: Reads;

  constructor(options: RequestsOptions) {
    this.#options = options;
    this.#proposals = new Proposals(options.retryTicks);
    this.#reads = new Reads(options.owner, options.retryTicks, (context) => options.raft.readIndex(context));
  }

  get confirmedSinceMs(): number {
    return this.#reads.confirmedSinceMs;
  }

  /** The number of pending proposals and reads. While there are any, ticks are needed to retry them or time them out. */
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
   * Proposes a membership change only once, since a retry could undo another change made in between. Waits until `isSettled`
   * returns true, because a leader that may have an unapplied membership change would silently drop this one.
   */
  proposeMembers(id: string, change: ConfChangeV2, deadlineMs: number, tick: number, isSettled: () => boolean): void {
    if (this.#hasNoRoom(id)) return;
    let isProposed = false;
    const propose = (): boolean | 'later' => {
      if (!isSettled()) return 'later';
      isProposed ||= this.raftTakes((raft) => raft.proposeConfChange(change));
      return isProposed;
    };
    this.#proposals.add(id, { deadlineMs, propose, isProposed: propose() === true, proposedAtTick: tick });
  }

  read(id: string, query: unknown, deadlineMs: number, tick: number, nowMs: number): void {
    if (!this.#hasNoRoom(id)) this.#reads.add({ id, query, deadlineMs }, tick, nowMs);
  }

  /** Serves the read once `index` is applied here. */
  readAt(index: number, id: string, query: unknown, deadlineMs: number): void {
    if (!this.#hasNoRoom(id)) this.#reads.addConfirmed({ id, query, deadlineMs }, index);
  }

  readNow(id: string, query: unknown): void {
    try {
      this.#options.notify({ type: 'answer', id, answer: this.#options.machine.query(query) });
    } catch (error) {
      if (!(error instanceof LatticeError)) throw error;
      this.refuse(id, error.code, error.message);
    }
  }

  probe(tick: number, nowMs: number): void {
    this.#reads.probe(tick, nowMs);
  }

  distinct(message: Message): Message {
    return this.#reads.distinct(message);
  }

  confirm(state: ReadState, tick: number, nowMs: number): void {
    this.#reads.confirm(state, tick, nowMs);
  }

  answer(id: string | undefined, answer: unknown): void {
    if (id !== undefined && this.#proposals.settle(id)) this.#options.notify({ type: 'answer', id, answer });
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

  /** Retries all requests after a change of leader or term, which may have lost them. */
  onLeader(tick: number, nowMs: number): void {
    this.#reads.forgetLease();
    this.#proposals.retry(tick, true);
    this.#reads.retry(tick, nowMs, true);
  }

  readonly refuse = (id: string, code: ErrorCode, reason: string): void => {
    this.#options.notify({ type: 'refuse', id, code, reason });
  };

  /** Proposes all commands or none, and returns whether Raft accepted them. */
  offer(commands: readonly Uint8Array[]): boolean {
    return this.#options.raft.offer(commands) === undefined;
  }

  /** Returns whether Raft accepted the proposal. Raft refuses if there is no leader, or too much of its log is uncommitted. */
  raftTakes(propose: (raft: RawNode) => void): boolean {
    try {
      propose(this.#options.raft);
      return true;
    } catch (error) {
      if (error instanceof RaftError) return false;
      throw error;
    }
  }

  /** Rejects the request if the limit is reached, counting `more` requests about to be added. */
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
