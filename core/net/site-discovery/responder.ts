import { X509Certificate } from 'node:crypto';
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { errnoOf } from '../../base/errors/index.ts';
import { isWildcard } from '../hosts.ts';
import { type Ipv4Address, ipv4Addresses, subnetOf } from '../interfaces.ts';
import { encodeResponse, MDNS, parseQuery, siteName } from './packets.ts';

/** On Linux, binding to the group leaves unicast packets for the shared port to Avahi. Other systems cannot send from such a socket. */
const BIND_ADDRESS = process.platform === 'linux' ? MDNS.group : '0.0.0.0';

export interface SiteResponderOptions {
  /** The site's CA, as PEM. */
  ca: string;
  /** Where the broker listens. */
  bindAddress: string;
  port: number;
  /** Called at most once until the machine's addresses change. */
  onError: (error: unknown) => void;
}

/** Gives this node's broker to the devices on its subnets that search for its site. It announces nothing unasked. */
export class SiteResponder {
  readonly #options: SiteResponderOptions;
  readonly #site: string;
  #addresses: Ipv4Address[] = [];
  #socket: Socket | undefined;

  constructor(options: SiteResponderOptions) {
    this.#options = options;
    this.#site = siteName(new X509Certificate(options.ca));
  }

  /** Starts, or follows the machine's interfaces. Call it every few seconds. Never rejects. */
  async refresh(): Promise<void> {
    const { bindAddress, onError } = this.#options;
    const addresses = ipv4Addresses().filter((it) =>
      isWildcard(bindAddress) ? !it.isFloating : it.address === bindAddress,
    );
    const hasChanged = !isDeepStrictEqual(addresses, this.#addresses);
    this.#addresses = addresses;
    // Only a new socket frees the memberships of interfaces that are gone, and Linux allows 20.
    if (hasChanged) this.stop();
    const errors: unknown[] = [];
    if (this.#socket === undefined && addresses.length > 0) {
      this.#socket = createSocket({ type: 'udp4', reuseAddr: true }, (packet, from) => this.#respond(packet, from));
      this.#socket.on('error', () => this.stop()).bind(MDNS.port, BIND_ADDRESS);
      await once(this.#socket, 'listening').catch((error: unknown) => errors.push(error));
    }
    // Join each time, because an adapter that was plugged in again may have the same name and address.
    for (const { address } of addresses) {
      try {
        this.#socket?.addMembership(MDNS.group, address);
      } catch (error) {
        if (errnoOf(error) !== 'EADDRINUSE') errors.push(error);
      }
    }
    if (hasChanged && errors.length > 0) onError(errors[0]);
  }

  /** Idempotent. */
  stop(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #respond(packet: Buffer, from: RemoteInfo): void {
    const id = parseQuery(this.#site, packet);
    // `send` would throw for port 0.
    if (id === undefined || from.port === 0) return;
    const host = subnetOf(from.address, this.#addresses)?.address;
    const { port } = this.#options;
    if (host) this.#socket?.send(encodeResponse(this.#site, id, { host, port }), from.port, from.address, () => {});
  }
}
