import { isMeshName } from '../../../../core/protocol/index.ts';

export type FoundBy = 'mdns' | 'seed';

export interface FoundGateway {
  name: string;
  /** The host:port that the gateway announces. */
  address: string;
  by: FoundBy;
  seenMs: number;
}

/** A discovered gateway expires after this long. */
const KEPT_MS = 180_000;
const FOUND_MAX = 64;
const ADDRESS = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]{1,253}):\d{1,5}$/;
const ANY_HOST = /^(0\.0\.0\.0|\[::\]):/;

/** Discovered gateways that are not members, for display to an operator. Discovery never adds a member. */
export class FoundGateways {
  readonly #found = new Map<string, FoundGateway>();

  /** Returns false for an invalid name or address. `source` is the packet's source address. */
  note(seen: { name: string; address: string; by: FoundBy }, source: string, nowMs: number): boolean {
    const { name, by } = seen;
    if (!isMeshName(name) || !ADDRESS.test(seen.address)) return false;
    // A wildcard listen address is useless to others, so substitute the source address.
    const address = seen.address.replace(ANY_HOST, `${source.includes(':') ? `[${source}]` : source}:`);
    this.#found.delete(name);
    this.#found.set(name, { name, address, by, seenMs: nowMs });
    const [oldest] = this.#found.keys();
    if (this.#found.size > FOUND_MAX && oldest !== undefined) this.#found.delete(oldest);
    return true;
  }

  /** The recently seen gateways, excluding the members in `agreed`. */
  list(agreed: ReadonlySet<string>, nowMs: number): FoundGateway[] {
    return [...this.#found.values()].filter(({ name, seenMs }) => !agreed.has(name) && nowMs - seenMs < KEPT_MS);
  }
}
