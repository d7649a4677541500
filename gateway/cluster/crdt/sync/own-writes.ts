import type { ReplicaId, State, VersionVector } from '../core/index.ts';

export interface OwnWritesOptions {
  state: State;
  /** How long it listens at most, in ms. */
  silenceMsMax: number;
  /** A name for a new life of this replica. */
  newReplica: () => ReplicaId;
}

/**
 * What others may know of this replica's own writes. A replica whose disk went back in time gives its new writes the numbers of some that it has
 * forgotten. Whoever knows these says so; who does not must not hear of the new ones before. So at first it listens, and tells nothing of its
 * own.
 */
export class OwnWrites {
  readonly #options: OwnWritesOptions;
  #startedMs: number | undefined;
  #isListening = true;
  /** How many there were when it was started. */
  #bootCounter: number;
  /** How many it has ever told others. Who knows of more knows what was forgotten. */
  #toldCounter: number;

  constructor(options: OwnWritesOptions) {
    this.#options = options;
    const { state } = options;
    this.#bootCounter = state.counterOf(state.replica);
    this.#toldCounter = this.#bootCounter;
  }

  listen(nowMs: number, hasHeardAll: boolean): void {
    this.#startedMs ??= nowMs;
    if (hasHeardAll || nowMs - this.#startedMs >= this.#options.silenceMsMax) this.#isListening = false;
  }

  get mayBeTold(): boolean {
    const { state } = this.#options;
    return !this.#isListening || state.counterOf(state.replica) <= this.#toldCounter;
  }

  noteTold(): void {
    const { state } = this.#options;
    this.#toldCounter = state.counterOf(state.replica);
  }

  /** A vector without the writes of which nobody may know yet. */
  tellable(vector: VersionVector): VersionVector {
    const { replica } = this.#options.state;
    if (!this.#isListening || (vector.get(replica) ?? 0) <= this.#toldCounter) return vector;
    return new Map(vector).set(replica, this.#toldCounter);
  }

  /** When others know more of its writes than it has told, it goes on in another name. Returns both, or undefined. */
  renameIfForgetful(known: VersionVector): { from: ReplicaId; to: ReplicaId } | undefined {
    const { state, newReplica } = this.#options;
    const from = state.replica;
    if ((known.get(from) ?? 0) <= this.#toldCounter) return undefined;
    const to = newReplica();
    state.rename(to, this.#bootCounter);
    this.#bootCounter = 0;
    this.#toldCounter = 0;
    return { from, to };
  }
}
