import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type ConfState, decodeConfChange, type Entry, type RawNode, type Snapshot } from '../raft/index.ts';
import { type CheckpointPolicy, Checkpoints } from './checkpoints.ts';
import { decodeContext, MemberRegistry } from './member-registry.ts';
import type { ReplicaStorage } from './replica-storage.ts';
import type { Requests } from './requests.ts';
import { snapshotPieces, splitSnapshot } from './snapshot-data.ts';
import type { ReplicaEffect, StateMachine } from './types.ts';

export interface GroupStateOptions {
  machine: StateMachine;
  storage: ReplicaStorage;
  policy: CheckpointPolicy;
  notify: (effect: ReplicaEffect) => void;
}

/** A member's applied state: the state machine, the member list and checkpoints of both. */
export class GroupState {
  readonly #machine: StateMachine;
  readonly #storage: ReplicaStorage;
  readonly #checkpoints: Checkpoints;
  readonly #notify: (effect: ReplicaEffect) => void;
  #book = new MemberRegistry([]);
  #confState: ConfState;
  #applied = { index: 0, term: 0 };

  constructor({ machine, storage, policy, notify }: GroupStateOptions) {
    this.#machine = machine;
    this.#storage = storage;
    this.#checkpoints = new Checkpoints(policy, storage);
    this.#confState = storage.initialState().confState;
    this.#notify = notify;
  }

  get applied(): { index: number; term: number } {
    return this.#applied;
  }

  get book(): MemberRegistry {
    return this.#book;
  }

  get confState(): ConfState {
    return this.#confState;
  }

  restore({ data, metadata }: Snapshot): void {
    const { book, state } = splitSnapshot(data);
    this.#machine.restore(state);
    this.#book = book;
    this.#confState = metadata.confState;
    this.#applied = { index: metadata.index, term: metadata.term };
    this.#checkpoints.replaced(data.length);
  }

  /** Applies committed entries and responds to their proposers. */
  apply(entries: readonly Entry[], raft: RawNode, requests: Requests): void {
    for (const entry of entries) {
      this.#applied = { index: entry.index, term: entry.term };
      this.#checkpoints.noteApplied(entry.data.length);
      if (entry.type !== 'EntryNormal') this.#applyMembers(entry, raft, requests);
      // A new leader's first entry is empty.
      else if (entry.data.length > 0) this.#applyCommand(entry, requests);
    }
  }

  #applyCommand({ data, index }: Entry, requests: Requests): void {
    const { id, answer, change } = this.#machine.apply(data, index);
    requests.answer(id, answer);
    if (change !== undefined) this.#notify({ type: 'changed', index, change });
  }

  #applyMembers(entry: Entry, raft: RawNode, requests: Requests): void {
    const change = decodeConfChange(entry);
    const context = decodeContext(change.context);
    const conflict = this.#book.conflict(context);
    if (conflict !== undefined) {
      requests.refuseProposal(context?.requestId, 'MEMBER_CHANGE_REFUSED', conflict);
      return;
    }
    try {
      this.#confState = raft.applyConfChange(change);
    } catch (error) {
      // The change is committed but invalid. Every member rejects it for the same reason.
      if (!(error instanceof LatticeError)) throw error;
      requests.refuseProposal(context?.requestId, error.code, error.message);
      return;
    }
    this.#book.apply(context, this.#confState);
    if (context !== undefined && context.added.length > 0) {
      // Take a new snapshot: a new member starts from a snapshot, and rejects one that does not list it.
      this.#storage.sentFromIndex = entry.index;
      this.#checkpoints.demand();
    }
    this.#notify(this.membersEffect());
    requests.answer(context?.requestId, this.#book.list);
  }

  membersEffect(): ReplicaEffect {
    return { type: 'members', members: [...this.#book.list] };
  }

  checkpointIfDue(): void {
    if (!this.#checkpoints.isDue) return;
    const metadata = { confState: this.#confState, ...this.#applied };
    this.#checkpoints.begin(metadata, snapshotPieces(this.#book, this.#machine.snapshot()));
    this.takeCheckpoint();
  }

  get isTakingCheckpoint(): boolean {
    return this.#checkpoints.isTaking;
  }

  takeCheckpoint(): void {
    const snapshot = this.#checkpoints.take();
    if (snapshot !== undefined) this.#notify({ type: 'checkpoint', snapshot });
  }

  /** Call when the checkpoint at `index` is durable. Members that are catching up need the entries from `awaited` on. */
  checkpointed(index: number, awaited: number): void {
    this.#checkpoints.written(index, awaited);
    this.checkpointIfDue();
  }
}
