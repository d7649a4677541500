import type { ReplicaId, State, VersionVector } from '../core/index.ts';

export interface OwnWritesOptions {
  state: State;
  /** Maximum time to wait for peers after startup. */
  silenceMsMax: number;
  newReplica: () => ReplicaId;
}

/**
 * Guards against reusing write counters. A replica whose disk was rolled back would number new writes like ones it has lost.
 * Peers that know the lost writes reveal this, but the other peers must not receive the new ones first. So after startup the
 * replica only listens and withholds its own writes.
 */
export class OwnWrites {
  readonly #options: OwnWritesOptions;
  #startedMs: number | undefined;
  #isListening = true;
  /** Our write counter at startup. */
  #bootCounter: number;
  /** The highest of our write counters that we have sent to peers. If a peer has a higher one, this replica has lost writes. */
  #sentCounter: number;

  constructor(options: OwnWritesOptions) {
    this.#options = options;
    const { state } = options;
    this.#bootCounter = state.counterOf(state.replica);
    this.#sentCounter = this.#bootCounter;
  }

  listen(nowMs: number, hasHeardAll: boolean): void {
    this.#startedMs ??= nowMs;
    if (hasHeardAll || nowMs - this.#startedMs >= this.#options.silenceMsMax) this.#isListening = false;
  }

  get maySend(): boolean {
    const { state } = this.#options;
    return !this.#isListening || state.counterOf(state.replica) <= this.#sentCounter;
  }

  noteSent(): void {
    const { state } = this.#options;
    this.#sentCounter = state.counterOf(state.replica);
  }

  /** The version vector to advertise: `vector` without our new writes that are still withheld after startup. */
  sendable(vector: VersionVector): VersionVector {
    const { replica } = this.#options.state;
    if (!this.#isListening || (vector.get(replica) ?? 0) <= this.#sentCounter) return vector;
    return new Map(vector).set(replica, this.#sentCounter);
  }

  /** Switches to a new replica id if a peer knows more of our writes than we have sent. Returns both ids, or undefined. */
  renameIfWritesLost(known: VersionVector): { from: ReplicaId; to: ReplicaId } | undefined {
    const { state, newReplica } = this.#options;
    const from = state.replica;
    if ((known.get(from) ?? 0) <= this.#sentCounter) return undefined;
    const to = newReplica();
    state.rename(to, this.#bootCounter);
    this.#bootCounter = 0;
    this.#sentCounter = 0;
    return { from, to };
  }
}
