import { LatticeError } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';

const WAITING_MAX_DEFAULT = 1_000;

/** Stores the highest token that a resource has seen. Must be as durable as the resource. */
export interface TokenStore {
  /** Resolves with the stored token, or 0 if there is none. */
  load(): Promise<number>;
  /** Resolves once the token is durable. */
  save(token: number): Promise<void>;
}

/**
 * Guards a resource by rejecting operations whose token is older than the highest seen (M. Kleppmann, "How to do distributed
 * locking", 2016). Use one fence per resource: two that share a store would not see each other's tokens.
 */
export class Fence {
  readonly #store: TokenStore;
  readonly #waitingMax: number;
  #highest: number;
  readonly #queue = serial();
  #waiting = 0;
  #refused = 0;

  private constructor(store: TokenStore, highest: number, waitingMax: number) {
    this.#store = store;
    this.#highest = highest;
    this.#waitingMax = waitingMax;
  }

  /** `waitingMax` limits the queued operations; further ones are rejected with COORDINATION_REJECTED. */
  static async open(
    store: TokenStore,
    { waitingMax = WAITING_MAX_DEFAULT }: { waitingMax?: number } = {},
  ): Promise<Fence> {
    return new Fence(store, await store.load(), waitingMax);
  }

  get highestToken(): number {
    return this.#highest;
  }

  /** Total operations rejected for a stale token or a full queue. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Runs the operation unless a newer token was seen. Operations run one at a time, so an old holder's never overlaps a new
   * holder's. Rejects with FENCED, the token store's error (in which case nothing ran), or the operation's error.
   */
  async run<T>(token: number, operation: () => Promise<T>): Promise<T> {
    if (this.#waiting >= this.#waitingMax) {
      this.#refused++;
      throw new LatticeError('COORDINATION_REJECTED', `${this.#waiting} operations are already queued at the fence.`);
    }
    this.#waiting++;
    return this.#queue(async () => {
      this.#waiting--;
      await this.#admit(token);
      return operation();
    });
  }

  async #admit(token: number): Promise<void> {
    if (token < this.#highest) {
      this.#refused++;
      throw new LatticeError('FENCED', `Token ${token} is older than ${this.#highest}.`);
    }
    if (token === this.#highest) return;
    await this.#store.save(token);
    this.#highest = token;
  }
}
