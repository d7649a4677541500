import { createHash } from 'node:crypto';
import Bonjour, { type Browser, type Service } from 'bonjour-service';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../../core/base/time/index.ts';

/** The mDNS service type, announced as `_lattice-gw._tcp` (RFC 6763, section 4). */
const TYPE = 'lattice-gw';
/** Restart mDNS discovery at this interval to discard its cache, so that a flood of announcements cannot exhaust memory. */
const POLL_INTERVAL_MS = 60_000;
const LABEL_CHARS_MAX = 40;
const PORT_MAX = 65_535;

export interface MdnsOptions {
  own: { site: string; name: string };
  /** This gateway's host:port. Without it, the gateway discovers others but does not announce itself. */
  address: string | undefined;
  /** Address of the network interface. Default: the system's choice. */
  interface?: string;
  clock: Clock;
  onFound: (found: { name: string; address: string }, source: string) => void;
  onError: (reason: string) => void;
}

/**
 * Announces this gateway and discovers the site's others by multicast DNS. Results are unauthenticated and are only shown to an
 * operator.
 */
export class MdnsDiscovery {
  readonly #options: MdnsOptions;
  #bonjour: Bonjour | undefined;
  #browser: Browser | undefined;
  #pollTimer: Timer | undefined;
  #reportedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: MdnsOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#bonjour !== undefined) return;
    const { own, address, clock, onError, interface: networkInterface } = this.#options;
    const tell = (error: unknown): void => {
      const nowMs = clock.monotonicMs();
      if (nowMs - this.#reportedAtMs < POLL_INTERVAL_MS) return;
      this.#reportedAtMs = nowMs;
      onError(messageOf(error));
    };
    // Bind to the wildcard address: on Linux, a socket bound to the interface's address receives no multicast.
    const options = networkInterface === undefined ? {} : { interface: networkInterface, bind: '0.0.0.0' };
    const bonjour = new Bonjour(options as ConstructorParameters<typeof Bonjour>[0], tell);
    keepUp(bonjour, tell);
    this.#bonjour = bonjour;
    const port = Number(address?.slice(address.lastIndexOf(':') + 1));
    if (address !== undefined && port > 0 && port <= PORT_MAX) {
      // Skip name probing: the TXT record identifies the gateway even if names collide.
      bonjour.publish({ name: labelOf(own), type: TYPE, port, txt: { ...own, address }, probe: false });
    }
    this.#poll();
    this.#pollTimer = repeat(clock, POLL_INTERVAL_MS, () => this.#poll());
  }

  /** Withdraws the announcement. Idempotent. */
  async stop(): Promise<void> {
    const bonjour = this.#bonjour;
    this.#bonjour = undefined;
    this.#pollTimer?.cancel();
    this.#browser?.stop();
    if (bonjour === undefined) return;
    await new Promise<void>((resolve) => bonjour.unpublishAll(() => resolve()));
    await new Promise<void>((resolve) => bonjour.destroy(() => resolve()));
  }

  #poll(): void {
    this.#browser?.stop();
    this.#browser = this.#bonjour?.find({ type: TYPE }, (service) => this.#onUp(service));
  }

  #onUp({ txt, referer }: Service): void {
    const { own, onFound } = this.#options;
    const { site, name, address } = (txt ?? {}) as Record<string, unknown>;
    if (site !== own.site || name === own.name) return;
    if (typeof name !== 'string' || typeof address !== 'string' || referer === undefined) return;
    onFound({ name, address }, referer.address);
  }
}

/** The mDNS instance name: the truncated gateway name plus a hash, since a DNS label has at most 63 bytes. */
function labelOf({ site, name }: { site: string; name: string }): string {
  const hash = createHash('sha256').update(`${site}/${name}`).digest('hex').slice(0, 8);
  return `${name.replaceAll('.', '-').slice(0, LABEL_CHARS_MAX)}-${hash}`;
}

/** Catches Bonjour's socket errors and its exceptions on malformed packets, which would otherwise crash the process. */
function keepUp(bonjour: Bonjour, tell: (error: unknown) => void): void {
  const { mdns } = (bonjour as unknown as { server: { mdns: NodeJS.EventEmitter } }).server;
  mdns.on('error', tell);
  const emit = mdns.emit.bind(mdns);
  mdns.emit = (event, ...args) => {
    try {
      return emit(event, ...args);
    } catch (error) {
      tell(error);
      return true;
    }
  };
}
