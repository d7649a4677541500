import type { NodeId, RawNode } from '../raft/index.ts';

/** Log entries are kept for a lagging member until it has been silent this long. Restoring a large snapshot can take as long. */
const AWAITED_TICKS = 200;

/** Tracks which members are alive, even if lagging. Raft's own record is reset at every quorum check. */
export class MemberLiveness {
  readonly #heardAtTick = new Map<NodeId, number>();

  heard(id: NodeId, tick: number): void {
    this.#heardAtTick.set(id, tick);
  }

  /** Marks the member as no longer alive, because its process has exited. */
  left(id: NodeId): void {
    this.#heardAtTick.delete(id);
  }

  /** At a leader: the lowest index still to be sent to any member that is alive or receiving a snapshot. */
  awaitedIndex(raft: RawNode, tick: number): number {
    let index = Number.POSITIVE_INFINITY;
    raft.withProgress((id, { state, next }) => {
      const isThere = tick - (this.#heardAtTick.get(id) ?? Number.NEGATIVE_INFINITY) < AWAITED_TICKS;
      if (state === 'StateSnapshot' || isThere) index = Math.min(index, next);
    });
    return index;
  }
}
