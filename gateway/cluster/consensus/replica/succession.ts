import type { NodeId } from '../raft/index.ts';

/** Ticks between successive candidates after a leader dies: enough for an election on a LAN. */
const TURN_TICKS = 2;

/** Staggers elections after the leader's process exits: voters campaign in order of id. */
export class Succession {
  readonly #id: NodeId;
  #standAtTick = Number.POSITIVE_INFINITY;

  constructor(id: NodeId) {
    this.#id = id;
  }

  leaderDied(leader: NodeId, voters: readonly NodeId[], tick: number): void {
    const turn = voters.filter((voter) => voter !== leader && voter < this.#id).length;
    // Wait one extra tick, so that the others also learn of the exit before they vote.
    if (voters.includes(this.#id)) this.#standAtTick = tick + 1 + turn * TURN_TICKS;
  }

  /** Cancels the campaign, because there is a leader again. */
  settled(): void {
    this.#standAtTick = Number.POSITIVE_INFINITY;
  }

  /** Returns true once, when it is this member's turn to start an election. */
  isDue(tick: number): boolean {
    if (tick < this.#standAtTick) return false;
    this.#standAtTick = Number.POSITIVE_INFINITY;
    return true;
  }
}
