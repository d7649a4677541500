import type { KeyObject } from 'node:crypto';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type PeerAddress, PeerAddresses } from '../datagram/index.ts';
import type { Path, SwimMessage } from './core/index.ts';
import type { DatagramSocket, SocketAddress } from './socket/udp-socket.ts';
import type { Connections } from './types.ts';
import {
  type Content,
  decodeContent,
  encodeContent,
  openPacket,
  PACKET_BYTES_MAX,
  PacketSealer,
  type Refusal,
  type RefusalReason,
  Refusals,
  Replays,
} from './wire/index.ts';

const CHANNEL = 'membership';
/** The empty recipient name in discovery packets, whose sender does not know the other gateways' names yet. */
const ANYBODY = '';

export interface CarrierOptions {
  /** Name of this gateway. */
  own: string;
  key: KeyObject;
  clock: Clock;
  connections: Connections;
  onMessage: (from: string, path: Path, message: SwimMessage) => void;
  /** Called for a discovery packet from any holder of the site key, member or not. */
  onHere: (from: string, here: { address: string; isAsking: boolean }, source: SocketAddress) => void;
  onRefused: (refusal: Refusal) => void;
  onUnresolved: (peer: string, host: string, reason: string) => void;
}

export interface CarrierCounters {
  packetsSent: number;
  packetsReceived: number;
  bytesSent: number;
  bytesReceived: number;
  /** Messages dropped because no path was available. */
  unsent: number;
  /** Messages sent over TCP, because the UDP address was unknown or the SWIM core chose TCP. */
  framesSent: number;
}

/**
 * Carries membership messages as authenticated datagrams or as frames on the gateway connections. Gateways announce their UDP
 * ports over those connections, so ports need no configuration. Until a peer's port is known, its messages use the connection.
 */
export class Carrier {
  readonly refusals: Refusals;
  readonly counters: CarrierCounters = {
    packetsSent: 0,
    packetsReceived: 0,
    bytesSent: 0,
    bytesReceived: 0,
    unsent: 0,
    framesSent: 0,
  };
  readonly #options: CarrierOptions;
  readonly #sealer: PacketSealer;
  readonly #replays = new Replays();
  readonly #addresses: PeerAddresses;
  #socket: DatagramSocket | undefined;
  /** The other cluster members. */
  #names: ReadonlySet<string> = new Set();
  /** Until the members are known, all messages are dropped without being counted as rejected. */
  #knowsMembers = false;
  #hosts = new Map<string, string>();
  #fixed = new Map<string, PeerAddress>();
  /** UDP ports announced over the connections. */
  readonly #ports = new Map<string, number>();
  /** Source of the last authenticated packet, for peers with no other known address. */
  readonly #sources = new Map<string, SocketAddress>();
  #stops: (() => void)[] = [];

  constructor(options: CarrierOptions) {
    const { own, key, clock, onRefused, onUnresolved } = options;
    this.#options = options;
    this.#sealer = new PacketSealer(key, own);
    this.refusals = new Refusals(clock, onRefused);
    this.#addresses = new PeerAddresses({
      clock,
      onUnresolved,
      lookup: async (host) => {
        if (this.#socket === undefined) throw new LatticeError('INTERNAL', 'The socket is not open.');
        return this.#socket.resolve(host);
      },
    });
  }

  /** Starts sending and receiving membership messages. The socket must already be open. */
  start(socket: DatagramSocket): void {
    const { connections } = this.#options;
    this.#socket = socket;
    this.#stops = [
      connections.onFrame(CHANNEL, (peer, bytes) => this.#onFrame(peer, bytes)),
      // A connection may carry frames in only one direction, so each side announces its port.
      connections.onPeerUp((peer) => this.#announcePort(peer, true)),
    ];
    for (const name of this.#names) this.#announcePort(name, true);
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** Sets the only peers whose messages are accepted. `fixed` holds the configured addresses. */
  setPeers(hosts: ReadonlyMap<string, string | undefined>, fixed: readonly PeerAddress[]): void {
    const names = new Set(hosts.keys());
    this.#knowsMembers = true;
    this.#hosts = new Map([...hosts].flatMap(([name, host]) => (host === undefined ? [] : [[name, host]])));
    this.#fixed = new Map(fixed.filter(({ name }) => names.has(name)).map((peer) => [peer.name, peer]));
    for (const name of this.#sources.keys()) if (!names.has(name)) this.#sources.delete(name);
    for (const name of this.#ports.keys()) if (!names.has(name)) this.#ports.delete(name);
    const added = [...names].filter((name) => !this.#names.has(name));
    this.#names = names;
    this.#readdress();
    for (const name of added) this.#announcePort(name, true);
  }

  send(to: string, path: Path, message: SwimMessage): void {
    const content = encodeContent({ kind: 'message', message });
    if (path === 'udp' && this.#sendPacket(to, content)) return;
    if (this.#options.connections.send(to, CHANNEL, content)) {
      this.counters.framesSent += 1;
      return;
    }
    // Without a TCP connection, send a full-state sync over UDP instead. Drop a TCP ping, whose purpose is to test TCP.
    if (path === 'tcp' && message.type === 'sync' && this.#sendPacket(to, content)) return;
    this.counters.unsent += 1;
  }

  /** Sends a discovery packet to the address. */
  sendHere(to: SocketAddress, here: { address: string; isAsking: boolean }): void {
    this.#sendSealed(ANYBODY, encodeContent({ kind: 'here', ...here }), to);
  }

  receive(bytes: Buffer, source: SocketAddress): void {
    const address = `${source.address}:${source.port}`;
    this.counters.packetsReceived += 1;
    this.counters.bytesReceived += bytes.length;
    const refuse = (reason: RefusalReason, claims: string | undefined, detail = ''): void =>
      this.refusals.add({ reason, detail, address, claims });
    const opened = openPacket(this.#options.key, bytes);
    if ('fault' in opened) {
      const { fault, from } = opened;
      if (bytes.length > PACKET_BYTES_MAX) refuse('oversized', from, `${bytes.length} bytes`);
      else if (fault === 'tag') refuse('forged', from);
      else refuse('malformed', from, `invalid packet of ${bytes.length} bytes: ${fault}`);
      return;
    }
    const { from, to, session, counter, body } = opened.packet;
    if (to !== this.#options.own && to !== ANYBODY) {
      refuse('misdirected', from, `addressed to ${to}`);
      return;
    }
    if (!this.#replays.take(from, session, counter)) {
      refuse('replayed', from);
      return;
    }
    const content = this.#decoded(body, (detail) => refuse('malformed', from, detail));
    switch (content?.kind) {
      case 'message':
        if (to === ANYBODY) refuse('misdirected', from, 'no recipient');
        else if (!this.#names.has(from)) {
          if (this.#knowsMembers) refuse('nobody', from);
        } else {
          this.#sources.set(from, source);
          this.#options.onMessage(from, 'udp', content.message);
        }
        break;
      case 'here':
        this.#options.onHere(from, content, source);
        break;
      case 'port':
        refuse('malformed', from, 'unexpected port message over UDP');
        break;
    }
  }

  #onFrame(peer: string, bytes: Buffer): void {
    const refuse = (reason: RefusalReason, detail = ''): void =>
      this.refusals.add({ reason, detail, address: peer, claims: peer });
    if (!this.#names.has(peer)) {
      if (this.#knowsMembers) refuse('nobody');
      return;
    }
    const content = this.#decoded(bytes, (detail) => refuse('malformed', detail));
    switch (content?.kind) {
      case 'message':
        this.#options.onMessage(peer, 'tcp', content.message);
        break;
      case 'port':
        this.#ports.set(peer, content.port);
        this.#readdress();
        if (content.isAsking) this.#announcePort(peer, false);
        break;
      case 'here':
        refuse('malformed', 'unexpected address message over TCP');
        break;
    }
  }

  #decoded(bytes: Buffer, onFault: (detail: string) => void): Content | undefined {
    try {
      return decodeContent(bytes);
    } catch (error) {
      onFault(messageOf(error));
      return undefined;
    }
  }

  #announcePort(peer: string, isAsking: boolean): void {
    const port = this.#socket?.port;
    if (port === undefined || !this.#names.has(peer)) return;
    this.#options.connections.send(peer, CHANNEL, encodeContent({ kind: 'port', port, isAsking }));
  }

  #readdress(): void {
    const known = [...this.#names].flatMap((name): PeerAddress[] => {
      const fixed = this.#fixed.get(name);
      if (fixed !== undefined) return [fixed];
      const host = this.#hosts.get(name);
      const port = this.#ports.get(name);
      return host === undefined || port === undefined ? [] : [{ name, host, port }];
    });
    this.#addresses.setPeers(known);
  }

  #sendPacket(to: string, content: Uint8Array): boolean {
    const address = this.#addresses.of(to) ?? this.#sources.get(to);
    return address !== undefined && this.#sendSealed(to, content, address);
  }

  #sendSealed(receiver: string, content: Uint8Array, to: SocketAddress): boolean {
    const bytes = this.#sealer.seal(receiver, content);
    if (this.#socket?.send(bytes, to) !== true) return false;
    this.counters.packetsSent += 1;
    this.counters.bytesSent += bytes.length;
    return true;
  }
}
