import { type Clock, repeat, type Timer } from '../../../../core/base/time/index.ts';
import type { SocketAddress } from '../socket/udp-socket.ts';

const NOTIFY_INTERVAL_MS = 30_000;

export interface SeedsOptions {
  seeds: readonly { host: string; port: number }[];
  clock: Clock;
  resolve: (host: string) => Promise<string>;
  /** Announces this gateway to the address and requests an announcement in return. */
  tell: (to: SocketAddress) => void;
}

/** Periodically announces this gateway to the configured seed addresses, for networks without multicast. */
export class Seeds {
  readonly #options: SeedsOptions;
  #announceTimer: Timer | undefined;

  constructor(options: SeedsOptions) {
    this.#options = options;
  }

  start(): void {
    const { seeds, clock } = this.#options;
    if (seeds.length === 0 || this.#announceTimer !== undefined) return;
    this.#announceTimer = repeat(clock, NOTIFY_INTERVAL_MS, () => this.#announceToAll());
    void this.#announceToAll();
  }

  stop(): void {
    this.#announceTimer?.cancel();
  }

  async #announceToAll(): Promise<void> {
    const { seeds, resolve, tell } = this.#options;
    const addresses = await Promise.allSettled(seeds.map(({ host }) => resolve(host)));
    for (const [nth, address] of addresses.entries()) {
      const port = seeds[nth]?.port;
      // A seed that does not resolve is retried in the next round.
      if (address.status === 'fulfilled' && port !== undefined) tell({ address: address.value, port });
    }
  }
}
