import { unknownCommandFormat } from '../../state/index.ts';
import type { GroupMachine } from '../log/index.ts';
import { type Child, childrenOf, readStoredSnapshot, requestsIn, writeSnapshot } from './stored-log.ts';
import { ignoring, NO_NODE } from './wire.ts';
import type { Znodes } from './znodes.ts';

const READS_IN_FLIGHT = 32;

const dataLoss = ({ root }: Znodes): Error =>
  new Error(`${root} has lost data: it was deleted; see docs/coordination.md`);

export interface ReplicaListener {
  applied(applied: ReturnType<GroupMachine['apply']>): void;
  restored(): void;
}

/** This gateway's copy of the KV store: the state machine, fed from the log in ZooKeeper. */
export class Replica {
  /** The position of the last applied entry or snapshot; -1 before the first. */
  position = -1;
  readonly #machine: GroupMachine;
  readonly #seed: Uint8Array | undefined;
  readonly #listener: ReplicaListener;
  #rootId: string | undefined;
  #lastEntry: { name: string; entry: Buffer } | undefined;

  constructor(machine: GroupMachine, seed: Uint8Array | undefined, listener: ReplicaListener) {
    this.#machine = machine;
    this.#seed = seed;
    this.#listener = listener;
  }

  /**
   * Call after connecting. Forces a reload from the snapshot unless the last applied log entry is still in ZooKeeper, since an ensemble
   * that was restored from a backup may have different entries at the same log positions. Rejects if the log was deleted.
   */
  async resume(znodes: Znodes): Promise<void> {
    const last = this.#lastEntry;
    const { names = [], rootId } = (await znodes.list().catch(ignoring(NO_NODE))) ?? {};
    if (!childrenOf(names).some(({ kind }) => kind === 'snapshot')) throw dataLoss(znodes);
    const isSame = rootId === this.#rootId && last && (await znodes.read(last.name))?.equals(last.entry);
    if (!isSame) this.position = -1;
  }

  /** Applies everything that the member has, and sets a watch for more. Rejects if the log cannot continue this state. */
  async catchUp(znodes: Znodes): Promise<void> {
    for (let failedAt: string | undefined; ;) {
      const { names, rootId } = await znodes.list(true);
      const children = childrenOf(names);
      const snapshot = children.findLast(({ kind }) => kind === 'snapshot');
      const entries = children.filter(({ kind }) => kind === 'entry');
      const newest = Math.max(snapshot?.position ?? -1, entries.at(-1)?.position ?? -1);
      if (this.position < 0) this.#rootId = rootId;
      if (newest < 0 && this.position < 0) {
        await writeSnapshot(znodes, 0, this.#seed ?? this.#machine.state.snapshot());
        continue;
      }
      // A znode disappears only once a newer snapshot exists, so a second failure with the same one is a loss.
      if (snapshot === undefined || snapshot.name === failedAt || newest < this.position || rootId !== this.#rootId)
        throw dataLoss(znodes);
      const isBehindLog =
        snapshot.position > this.position && !entries.some(({ position }) => position === this.position);
      if ((!isBehindLog || (await this.#restore(znodes, snapshot))) && (await this.#apply(znodes, entries))) return;
      failedAt = this.position < snapshot.position && !isBehindLog ? undefined : snapshot.name;
    }
  }

  async #restore(znodes: Znodes, snapshot: Child): Promise<boolean> {
    const state = await readStoredSnapshot(znodes, snapshot);
    if (state === undefined) return false;
    this.#machine.restore(state);
    this.position = snapshot.position;
    this.#lastEntry = undefined;
    this.#listener.restored();
    return true;
  }

  /** Returns false if an entry was trimmed before it could be read. */
  async #apply(znodes: Znodes, entries: readonly Child[]): Promise<boolean> {
    const unread = entries.filter(({ position }) => position > this.position);
    while (unread.length > 0) {
      const batch = unread.splice(0, READS_IN_FLIGHT);
      const contents = await Promise.all(batch.map(({ name }) => znodes.read(name)));
      for (const [at, { name, position }] of batch.entries()) {
        const entry = contents[at];
        if (entry === undefined) return false;
        const requests = [...requestsIn(entry)];
        if (requests.some((request) => unknownCommandFormat(request) !== undefined))
          throw new Error(`${znodes.root}/${name} needs a newer Lattice`);
        for (const request of requests)
          this.#listener.applied(this.#machine.apply(request, this.#machine.state.appliedIndex + 1));
        this.position = position;
        this.#lastEntry = { name, entry };
      }
    }
    return true;
  }
}
