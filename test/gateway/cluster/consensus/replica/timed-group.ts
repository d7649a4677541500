import { seededRandom } from '../../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { Pace } from '../../../../../gateway/cluster/consensus/node/pace.ts';
import type { Message, NodeId } from '../../../../../gateway/cluster/consensus/raft/index.ts';
import {
  type PersistBatch,
  Replica,
  type ReplicaEffect,
  type ReplicaEvent,
  type ReplicaOptions,
  type StateMachine,
} from '../../../../../gateway/cluster/consensus/replica/index.ts';
import { beginning, TextMachine, TICK_MS } from './bench.ts';

const IDS = [1, 2, 3];
const TRIP_MS = 0.5;
const CHECKPOINT_MS = 1;
const TIMEOUT_MS = 5_000;

export interface TimedGroupOptions {
  /** Which of the three members are running. */
  alive?: readonly NodeId[];
  /** A message's latency, or undefined to drop it. */
  tripMsOf?: (message: Message) => number | undefined;
  /** Sync duration, for all disks or per member. */
  syncMs?: number | Readonly<Record<NodeId, number>>;
  diskBytesPerMs?: number;
  policy?: Partial<ReplicaOptions>;
  machine?: () => StateMachine;
  seed?: string;
}

interface Member {
  replica: Replica;
  pace: Pace;
  waiting: PersistBatch[];
  isWriting: boolean;
}

/** Three members in virtual time, with network and disk latency. */
export class TimedGroup {
  readonly clock = new VirtualClock();
  readonly #options: TimedGroupOptions;
  readonly #members = new Map<NodeId, Member>();
  /** Called with each request's outcome. */
  onDone: (effect: Extract<ReplicaEffect, { type: 'answer' | 'refuse' }>) => void = () => {};

  constructor(options: TimedGroupOptions = {}) {
    this.#options = options;
    const { alive = IDS, policy = {}, machine = () => new TextMachine(), seed = 'timed' } = options;
    for (const id of alive) {
      const random = seededRandom(`${seed} ${id}`);
      const duties = { begin() {}, end() {}, due: () => [] };
      const deps = { machine: machine(), duties, random, tickMs: TICK_MS };
      const replica = new Replica({ id, ...policy }, deps, beginning(IDS));
      this.#members.set(id, { replica, pace: new Pace(TICK_MS, 10), waiting: [], isWriting: false });
      this.clock.setTimer(random.below(TICK_MS), () => this.#armTick(id));
    }
  }

  get leader(): NodeId | undefined {
    return [...this.#members].find(([, { replica }]) => replica.role === 'StateLeader')?.[0];
  }

  appliedAt(id: NodeId): number {
    return this.#members.get(id)!.replica.status.applied;
  }

  propose(id: NodeId, request: string, command: Uint8Array = Buffer.from(`${request}=${request}`)): void {
    const deadlineMs = this.clock.monotonicMs() + TIMEOUT_MS;
    this.step(id, { type: 'propose', requests: [{ id: request, command, deadlineMs }] });
  }

  /** Proposes a request at the member every `everyMs`. */
  keepWriting(id: NodeId, everyMs: number, textBytes = 0, nth = 1): void {
    this.propose(id, `${nth}`, Buffer.concat([Buffer.from(`${nth}=${nth}=`), Buffer.alloc(textBytes, 'x')]));
    this.clock.setTimer(everyMs, () => this.keepWriting(id, everyMs, textBytes, nth + 1));
  }

  step(id: NodeId, event: ReplicaEvent): void {
    const member = this.#members.get(id);
    if (member === undefined) return;
    const { replica, pace } = member;
    if (event.type === 'message') pace.heard(event.message, replica.term, this.clock.monotonicMs());
    for (const effect of replica.step(event, this.clock.monotonicMs())) this.#carryOut(id, member, effect);
    if (!member.isWriting) this.#write(id, member);
  }

  #carryOut(id: NodeId, member: Member, effect: ReplicaEffect): void {
    if (effect.type === 'send') this.#send(id, effect.message);
    if (effect.type === 'persist') member.waiting.push(effect.batch);
    if (effect.type === 'answer' || effect.type === 'refuse') this.onDone(effect);
    if (effect.type !== 'checkpoint') return;
    const { index } = effect.snapshot.metadata;
    this.clock.setTimer(CHECKPOINT_MS, () => this.step(id, { type: 'checkpointed', index }));
  }

  #send(id: NodeId, message: Message): void {
    const { tripMsOf = () => TRIP_MS } = this.#options;
    const tripMs = tripMsOf(message);
    if (tripMs === undefined) return;
    this.clock.setTimer(tripMs, () => {
      this.step(message.to, { type: 'message', message });
      if (message.type === 'MsgSnap') this.step(id, { type: 'snapshotSent', to: message.to, ok: true });
    });
  }

  #armTick(id: NodeId): void {
    const { replica, pace } = this.#members.get(id)!;
    const { lengthMs, electionTicks } = pace.beginTick(replica.role === 'StateLeader', this.clock.monotonicMs());
    this.clock.setTimer(lengthMs, () => {
      this.step(id, { type: 'tick', electionTicks });
      this.#armTick(id);
    });
  }

  /** Writes all waiting batches with one sync. */
  #write(id: NodeId, member: Member): void {
    const { syncMs = 1, diskBytesPerMs = Number.POSITIVE_INFINITY } = this.#options;
    const batches = member.waiting.splice(0);
    member.isWriting = batches.length > 0;
    if (!member.isWriting) return;
    const bytes = batches.flatMap(({ entries }) => entries).reduce((sum, { data }) => sum + data.length, 0);
    const ownSyncMs = typeof syncMs === 'number' ? syncMs : (syncMs[id] ?? 0);
    this.clock.setTimer(ownSyncMs + bytes / diskBytesPerMs, () => {
      member.isWriting = false;
      for (const _ of batches) this.step(id, { type: 'persisted' });
      if (!member.isWriting) this.#write(id, member);
    });
  }
}
