import { LatticeError } from '../../../../core/base/errors/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import type { Coordinator, Operation } from '../../../cluster/coordination/index.ts';
import { HEAD_KEY, type Head, put } from '../records.ts';
import type { OutboxMirror } from './mirror.ts';

/** Computes KV writes from the local copy of the alert state. It may modify `head`, the counters that are committed with them. */
export type Change = (head: Head) => Operation[];

/** Commits the leader's changes one at a time, each only if the state that it was computed from is still current. */
export class Committer {
  readonly #group: Pick<Coordinator, 'transaction'>;
  readonly #mirror: OutboxMirror;
  readonly #inTurn = serial();

  constructor(group: Pick<Coordinator, 'transaction'>, mirror: OutboxMirror) {
    this.#group = group;
    this.#mirror = mirror;
  }

  /** Rejects with FENCED if the change was computed from outdated state, or with a KV store error. */
  commit(change: Change, signal: AbortSignal): Promise<void> {
    return this.#inTurn(() => this.#commit(change, signal));
  }

  async #commit(change: Change, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const head = { ...this.#mirror.head };
    const operations = change(head);
    if (operations.length === 0) return;
    const { succeeded, revision } = await this.#group.transaction(
      {
        compare: [{ key: HEAD_KEY, target: 'modRevision', op: '=', value: this.#mirror.headRevision }],
        success: [...operations, put(HEAD_KEY, head)],
        failure: [],
      },
      { signal },
    );
    if (!succeeded) throw new LatticeError('FENCED', 'The alert state has changed meanwhile.');
    await this.#mirror.reach(revision, signal);
  }
}
