import type { NodeId, RawNode } from '../raft/index.ts';

/** Whoever was silent for longer catches up by a snapshot. The large state that it has just been sent may keep it busy for that long. */
const AWAITED_TICKS = 200;

/** Which of the others are there, be they behind. Raft forgets that at each check of the quorum. */
export class Attendance {
  readonly #heardAtTick = new Map<NodeId, number>();

  heard(id: NodeId, tick: number): void {
    this.#heardAtTick.set(id, tick);
  }

  /** Its process has ended. */
  left(id: NodeId): void {
    this.#heardAtTick.delete(id);
  }

  /** Of a leader: the first entry that another member is to be sent next, of those that are there, or will be once they have the snapshot that is on its way. */
  awaitedIndex(raft: RawNode, tick: number): number {
    let index = Number.POSITIVE_INFINITY;
    raft.withProgress((id, { state, next }) => {
      const isThere = tick - (this.#heardAtTick.get(id) ?? Number.NEGATIVE_INFINITY) < AWAITED_TICKS;
      if (state === 'StateSnapshot' || isThere) index = Math.min(index, next);
    });
    return index;
  }
}
