import { type Clock, repeat, type Timer } from '../../../../core/time/index.ts';
import type { SocketAddress } from '../socket/udp-socket.ts';

const TELL_EVERY_MS = 30_000;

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
  #telling: Timer | undefined;

  constructor(options: SeedsOptions) {
    this.#options = options;
  }

  start(): void {
    const { seeds, clock } = this.#options;
    if (seeds.length === 0 || this.#telling !== undefined) return;
    this.#telling = repeat(clock, TELL_EVERY_MS, () => this.#tellAll());
    void this.#tellAll();
  }

  stop(): void {
    this.#telling?.cancel();
  }

  async #tellAll(): Promise<void> {
    const { seeds, resolve, tell } = this.#options;
    const addresses = await Promise.allSettled(seeds.map(({ host }) => resolve(host)));
    for (const [nth, address] of addresses.entries()) {
      const port = seeds[nth]?.port;
      // A seed that does not resolve is retried in the next round.
      if (address.status === 'fulfilled' && port !== undefined) tell({ address: address.value, port });
    }
  }
}
