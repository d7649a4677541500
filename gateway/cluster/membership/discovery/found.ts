import { isMeshName } from '../../../../core/protocol/index.ts';

/** How a gateway was found. */
export type FoundBy = 'mdns' | 'seed';

export interface FoundGateway {
  name: string;
  /** Where it could be connected to, host:port, as it says itself. */
  address: string;
  by: FoundBy;
  seenMs: number;
}

/** Who was not seen for so long is not there any more. */
const KEPT_MS = 180_000;
const FOUND_MAX = 64;
const ADDRESS = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]{1,253}):\d{1,5}$/;
const ANY_HOST = /^(0\.0\.0\.0|\[::\]):/;

/** Gateways that were seen and are not agreed on: for an operator to look at. Nobody is added by being here. */
export class FoundGateways {
  readonly #found = new Map<string, FoundGateway>();

  /** False for what is no gateway. `source` is the address that it was heard from. */
  note(seen: { name: string; address: string; by: FoundBy }, source: string, nowMs: number): boolean {
    const { name, by } = seen;
    if (!isMeshName(name) || !ADDRESS.test(seen.address)) return false;
    // Who listens on all addresses does not say which one is good for others.
    const address = seen.address.replace(ANY_HOST, `${source.includes(':') ? `[${source}]` : source}:`);
    this.#found.delete(name);
    this.#found.set(name, { name, address, by, seenMs: nowMs });
    const [oldest] = this.#found.keys();
    if (this.#found.size > FOUND_MAX && oldest !== undefined) this.#found.delete(oldest);
    return true;
  }

  /** Those that were seen of late, but for these. */
  list(agreed: ReadonlySet<string>, nowMs: number): FoundGateway[] {
    return [...this.#found.values()].filter(({ name, seenMs }) => !agreed.has(name) && nowMs - seenMs < KEPT_MS);
  }
}
