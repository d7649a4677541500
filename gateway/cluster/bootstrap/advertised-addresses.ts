import { hostname } from 'node:os';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { Coordinator } from '../coordination/index.ts';
import { formatAddress, isAddress, parseAddress, type TcpTransport } from '../transport/index.ts';

const PREFIX = 'lattice/gateways/';
const POLL_INTERVAL_MS = 1_000;
const POLL_TIMEOUT_MS = 5_000;
const EVERY_INTERFACE: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

export interface AdvertisedAddressesOptions {
  name: string;
  /** All gateways of the site. */
  members: readonly string[];
  coordinator: Pick<Coordinator, 'range' | 'put'>;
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
  #known: ReadonlyMap<string, string> = new Map();
  #pollTimer: Timer | undefined;
  #isUnavailable = false;

  constructor(options: AdvertisedAddressesOptions) {
    this.#options = options;
  }

  /** A gateway's host:port; undefined until it has published one. */
  of(name: string): string | undefined {
    return this.#known.get(name);
  }

  start(): void {
    void this.#poll();
    this.#pollTimer = repeat(this.#options.clock, POLL_INTERVAL_MS, () => this.#poll());
  }

  stop(): void {
    this.#pollTimer?.cancel();
    this.#pollTimer = undefined;
  }

  async #poll(): Promise<void> {
    const { log } = this.#options;
    try {
      await this.#exchange();
      this.#isUnavailable = false;
    } catch (error) {
      // Log once per outage, and not for a request that fails because of shutdown.
      if (this.#isUnavailable || this.#pollTimer === undefined) return;
      this.#isUnavailable = true;
      log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to look up peer gateway addresses');
    }
  }

  async #exchange(): Promise<void> {
    const { name: own, members, coordinator, transport, advertise } = this.#options;
    const { host, port } = transport.address;
    const address = formatAddress({ host: advertise ?? (EVERY_INTERFACE.has(host) ? hostname() : host), port });
    const options = { timeoutMs: POLL_TIMEOUT_MS };
    const { keyValues } = await coordinator.range({ prefix: PREFIX }, options);
    this.#known = new Map(keyValues.map(({ key, value }) => [key.slice(PREFIX.length), value]));
    // Publish our address if the stored one differs, e.g. because the port changed in a restart.
    if (this.#known.get(own) !== address) await coordinator.put(`${PREFIX}${own}`, address, options);
    for (const name of members) {
      const told = this.#known.get(name);
      if (name !== own && told !== undefined && isAddress(told)) transport.setPeer({ name, ...parseAddress(told) });
    }
  }
}
