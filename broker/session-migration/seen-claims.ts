import { isGreater } from './claim.ts';

/** Limit on remembered client ids, with LRU eviction. */
const SEEN_MAX = 65_536;

export interface SeenClaim {
  stampMs: number;
  broker: string;
}

/** The latest known claim of each client id, from any broker. */
export class SeenClaims {
  readonly #seen = new Map<string, SeenClaim>();

  get(clientId: string): SeenClaim | undefined {
    return this.#seen.get(clientId);
  }

  isCurrent(clientId: string, stampMs: number, broker: string): boolean {
    const seen = this.#seen.get(clientId);
    return seen === undefined || !isGreater(seen.stampMs, seen.broker, stampMs, broker);
  }

  /** Forgets claims made while the clock was ahead. */
  forgetAbove(aboveMs: number): void {
    for (const [clientId, { stampMs }] of this.#seen) if (stampMs > aboveMs) this.#seen.delete(clientId);
  }

  note(clientId: string, stampMs: number, broker: string): void {
    this.#seen.delete(clientId);
    this.#seen.set(clientId, { stampMs, broker });
    if (this.#seen.size <= SEEN_MAX) return;
    const [oldest] = this.#seen.keys();
    if (oldest !== undefined) this.#seen.delete(oldest);
  }
}
