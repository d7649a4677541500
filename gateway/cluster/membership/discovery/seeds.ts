import { type Clock, repeat, type Timer } from '../../../../core/time/index.ts';
import type { SocketAddress } from '../socket/udp-socket.ts';

const TELL_EVERY_MS = 30_000;

export interface SeedsOptions {
  seeds: readonly { host: string; port: number }[];
  clock: Clock;
  resolve: (host: string) => Promise<string>;
  /** Tells whoever takes datagrams there of this gateway, and asks for the same. */
  tell: (to: SocketAddress) => void;
}

/** Tells gateways at addresses from the configuration that this one is there, now and then: where no multicast goes. */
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
      // Who cannot be resolved now is tried again with the others.
      if (address.status === 'fulfilled' && port !== undefined) tell({ address: address.value, port });
    }
  }
}
