import { messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';

/** How often a resolved name is looked up again. */
const REFRESH_MS = 60_000;
const RETRY_MS = 5_000;

export interface PeerAddress {
  name: string;
  host: string;
  port: number;
}

export interface PeerAddressesOptions {
  clock: Clock;
  lookup: (host: string) => Promise<string>;
  /** Called on the first failed lookup, and not again until one succeeds. */
  onUnresolved: (peer: string, host: string, reason: string) => void;
}

interface ResolvedPeer extends PeerAddress {
  address: string | undefined;
  nextLookupMs: number;
  isReported: boolean;
}

/** Resolves peers' host names in the background, so that sending a datagram never waits for DNS. */
export class PeerAddresses {
  readonly #options: PeerAddressesOptions;
  #known = new Map<string, ResolvedPeer>();

  constructor(options: PeerAddressesOptions) {
    this.#options = options;
  }

  setPeers(peers: readonly PeerAddress[]): void {
    const before = this.#known;
    this.#known = new Map(
      peers.map((peer): [string, ResolvedPeer] => {
        const known = before.get(peer.name);
        if (known?.host === peer.host && known.port === peer.port) return [peer.name, known];
        return [peer.name, { ...peer, address: undefined, nextLookupMs: Number.NEGATIVE_INFINITY, isReported: false }];
      }),
    );
    for (const name of this.#known.keys()) this.of(name);
  }

  /** Undefined if the peer is unknown or not yet resolved. */
  of(name: string): { address: string; port: number } | undefined {
    const known = this.#known.get(name);
    if (known === undefined) return undefined;
    if (this.#options.clock.monotonicMs() >= known.nextLookupMs) void this.#resolve(known);
    return known.address === undefined ? undefined : { address: known.address, port: known.port };
  }

  /** A failed lookup keeps the previous address. */
  async #resolve(known: ResolvedPeer): Promise<void> {
    const { clock, lookup, onUnresolved } = this.#options;
    known.nextLookupMs = Number.POSITIVE_INFINITY;
    try {
      known.address = await lookup(known.host);
      known.nextLookupMs = clock.monotonicMs() + REFRESH_MS;
      known.isReported = false;
    } catch (error) {
      known.nextLookupMs = clock.monotonicMs() + RETRY_MS;
      if (!known.isReported) onUnresolved(known.name, known.host, messageOf(error));
      known.isReported = true;
    }
  }
}
