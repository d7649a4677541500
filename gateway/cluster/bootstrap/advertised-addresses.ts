import { hostname } from 'node:os';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { Coordinator } from '../coordination/index.ts';
import { formatAddress, isAddress, parseAddress, type TcpTransport } from '../transport/index.ts';

const PREFIX = 'lattice/gateways/';
const LOOK_MS = 1_000;
const LOOK_TIMEOUT_MS = 5_000;
const EVERY_INTERFACE: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

export interface AdvertisedAddressesOptions {
  name: string;
  /** All gateways of the site. */
  members: readonly string[];
  coordinator: Pick<Coordinator, 'range' | 'put'>;
  /** This gateway's host, if not the one that it listens on. */
  advertise?: string | undefined;
  /** Started. */
  transport: Pick<TcpTransport, 'address' | 'setPeer'>;
  clock: Clock;
  log: Logger;
}

/** Gateways tell each other through what they agree by where they are, so that nobody has to write it down. */
export class AdvertisedAddresses {
  readonly #options: AdvertisedAddressesOptions;
  #known: ReadonlyMap<string, string> = new Map();
  #looking: Timer | undefined;
  #isAway = false;

  constructor(options: AdvertisedAddressesOptions) {
    this.#options = options;
  }

  /** Of a gateway, host:port; undefined before it has told. */
  of(name: string): string | undefined {
    return this.#known.get(name);
  }

  start(): void {
    void this.#look();
    this.#looking = repeat(this.#options.clock, LOOK_MS, () => this.#look());
  }

  stop(): void {
    this.#looking?.cancel();
    this.#looking = undefined;
  }

  async #look(): Promise<void> {
    const { log } = this.#options;
    try {
      await this.#exchange();
      this.#isAway = false;
    } catch (error) {
      // One that was under way fails when all is closed.
      if (this.#isAway || this.#looking === undefined) return;
      this.#isAway = true;
      log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to look up peer gateway addresses');
    }
  }

  async #exchange(): Promise<void> {
    const { name: own, members, coordinator, transport, advertise } = this.#options;
    const { host, port } = transport.address;
    const address = formatAddress({ host: advertise ?? (EVERY_INTERFACE.has(host) ? hostname() : host), port });
    const options = { timeoutMs: LOOK_TIMEOUT_MS };
    const { keyValues } = await coordinator.range({ prefix: PREFIX }, options);
    this.#known = new Map(keyValues.map(({ key, value }) => [key.slice(PREFIX.length), value]));
    // After a restart it may listen at another port.
    if (this.#known.get(own) !== address) await coordinator.put(`${PREFIX}${own}`, address, options);
    for (const name of members) {
      const told = this.#known.get(name);
      if (name !== own && told !== undefined && isAddress(told)) transport.setPeer({ name, ...parseAddress(told) });
    }
  }
}
