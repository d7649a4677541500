import { hostname } from 'node:os';
import type { Logger } from 'pino';
import type { Clock } from '../../../core/base/time/index.ts';
import { formatAddress, isAddress, parseAddress } from '../../../core/net/host-port.ts';
import { type Coordinator, type Followed, follow } from '../coordination/index.ts';
import type { TcpTransport } from '../transport/index.ts';

const PREFIX = 'lattice/gateways/';
const EVERY_INTERFACE: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

export interface AdvertisedAddressesOptions {
  name: string;
  /** All gateways of the site. */
  members: readonly string[];
  coordinator: Pick<Coordinator, 'range' | 'watch' | 'put'>;
  /** The host to advertise, if different from the listen address. */
  advertise?: string | undefined;
  /** Must already be started. */
  transport: Pick<TcpTransport, 'address' | 'setPeer'>;
  clock: Clock;
  log: Logger;
}

/** Gateways publish their addresses in the site's KV store, so that peers need not be configured by hand. */
export class AdvertisedAddresses {
  readonly #options: AdvertisedAddressesOptions;
  #known: Followed['records'] = new Map();

  constructor(options: AdvertisedAddressesOptions) {
    this.#options = options;
  }

  /** A gateway's host:port; undefined until it has published one. */
  of(name: string): string | undefined {
    return this.#known.get(PREFIX + name)?.value;
  }

  run(signal: AbortSignal): Promise<void> {
    const { name, coordinator: group, transport, advertise } = this.#options;
    const { host, port } = transport.address;
    const address = formatAddress({ host: advertise ?? (EVERY_INTERFACE.has(host) ? hostname() : host), port });
    return follow({ ...this.#options, group }, { prefix: PREFIX }, signal, {
      unloaded: 'wait',
      // Uses this gateway's saved copy of the addresses, so that it can reach its peers even if it starts while etcd or ZooKeeper is down.
      saved: (keys) => this.#connect(keys),
      current: async (keys) => {
        this.#connect(keys);
        // Publishes this gateway's address if it is missing. After a full reload, also replaces a stored address that differs, since a
        // restart may have changed the port, for example.
        if (keys.isReload ? this.of(name) !== address : !this.of(name))
          await group.put(PREFIX + name, address, { signal });
      },
    });
  }

  #connect({ records }: Followed): void {
    const { name: own, members, transport } = this.#options;
    this.#known = records;
    for (const name of members) {
      const address = this.of(name) ?? '';
      if (name !== own && isAddress(address)) transport.setPeer({ name, ...parseAddress(address) });
    }
  }
}
