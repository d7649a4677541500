import { messageOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import type { SocketAddress } from '../socket/udp-socket.ts';
import { type FoundGateway, FoundGateways } from './found.ts';
import { MdnsDiscovery } from './mdns.ts';
import { Seeds } from './seeds.ts';

export interface DiscoveryOptions {
  config: { mdns: boolean; mdnsInterface?: string | undefined; seeds: readonly { host: string; port: number }[] };
  own: { site: string; name: string };
  /** This gateway's host:port. Without it, the gateway does not announce itself. */
  address: string | undefined;
  clock: Clock;
  resolve: (host: string) => Promise<string>;
  sendHere: (to: SocketAddress, here: { address: string; isAsking: boolean }) => void;
  /** Reports a discovery failure; the gateway keeps running. */
  onError: (reason: string) => void;
}

/** Discovers gateways that are not members, through mDNS or seed addresses. */
export class Discovery {
  readonly #options: DiscoveryOptions;
  readonly #found = new FoundGateways();
  readonly #mdns: MdnsDiscovery | undefined;
  readonly #seeds: Seeds;

  constructor(options: DiscoveryOptions) {
    const { config, own, address, clock, resolve, onError } = options;
    this.#options = options;
    this.#mdns = config.mdns
      ? new MdnsDiscovery({
          own,
          address,
          clock,
          onError,
          ...(config.mdnsInterface === undefined ? {} : { interface: config.mdnsInterface }),
          onFound: (seen, source) => this.#found.note({ ...seen, by: 'mdns' }, source, clock.monotonicMs()),
        })
      : undefined;
    this.#seeds = new Seeds({ seeds: config.seeds, clock, resolve, tell: (to) => this.#notify(to, true) });
  }

  start(): void {
    this.#seeds.start();
    try {
      this.#mdns?.start();
    } catch (error) {
      this.#options.onError(messageOf(error));
    }
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#seeds.stop();
    await this.#mdns?.stop();
  }

  /** Handles a gateway's announcement, authenticated with the site key. */
  onHere(name: string, { address, isAsking }: { address: string; isAsking: boolean }, source: SocketAddress): void {
    const { own, clock } = this.#options;
    if (name === own.name) return;
    this.#found.note({ name, address, by: 'seed' }, source.address, clock.monotonicMs());
    if (isAsking) this.#notify(source, false);
  }

  list(agreed: ReadonlySet<string>): FoundGateway[] {
    return this.#found.list(agreed, this.#options.clock.monotonicMs());
  }

  #notify(to: SocketAddress, isAsking: boolean): void {
    const { address, sendHere } = this.#options;
    if (address !== undefined) sendHere(to, { address, isAsking });
  }
}

export { MdnsDiscovery };
