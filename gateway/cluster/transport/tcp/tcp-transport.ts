import { once } from 'node:events';
import type { AddressInfo, Server, Socket } from 'node:net';
import type { Logger } from 'pino';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { listenError } from '../../../../core/base/process/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import { type Clock, HlcClock } from '../../../../core/base/time/index.ts';
import { PendingSockets } from '../../../../core/net/links/index.ts';
import { newCounters } from '../counters.ts';
import { TRANSPORT_LIMITS, type TransportLimits } from '../limits.ts';
import { Listeners } from '../listeners.ts';
import {
  type ByteSource,
  type FrameListener,
  type GatewayIdentity,
  MESSAGE_BYTES_MAX,
  type Peer,
  type PeerDown,
  type PeerId,
  type PeerState,
  peerIdOf,
  type StreamListener,
  type Transport,
  type TransportCounters,
  type Unsubscribe,
} from '../types.ts';
import { onHello } from '../wire/index.ts';
import { Connection, socketError } from './connection.ts';
import { type Credential, type GatewayCertificates, GatewayTls, isSameCredential } from './gateway-tls.ts';
import { type KnownPeer, PeerLink } from './peer-link.ts';
import { runHandshake } from './run-handshake.ts';
import { ServedPeer } from './served-peer.ts';

export interface TcpTransportOptions {
  own: GatewayIdentity;
  /** The secret that all gateways of our site hold. */
  siteKey: string;
  /** Authenticates the gateways of our site in place of `siteKey`. */
  certificates?: GatewayCertificates | undefined;
  /** Port 0 picks a free one; see `address`. */
  listen: { host: string; port: number };
  clock: Clock;
  /** The hybrid logical clock, if the gateway shares it with other components. Default: a private one that logs rejected timestamps. */
  hlc?: HlcClock;
  random: Random;
  log: Logger;
  limits?: Partial<TransportLimits>;
}

/**
 * Connects gateways over TLS: every ordered pair has its own connection, authenticated both ways by pinned certificates or
 * a pre-shared key. Any other connection is closed during the handshake.
 */
export class TcpTransport implements Transport {
  readonly hlc: HlcClock;
  readonly #options: TcpTransportOptions;
  readonly #limits: TransportLimits;
  readonly #counters = newCounters();
  readonly #listeners = new Listeners();
  readonly #peers = new Map<PeerId, KnownPeer>();
  readonly #links = new Map<PeerId, PeerLink>();
  readonly #served = new Map<PeerId, ServedPeer>();
  readonly #tls: GatewayTls;
  #pending: PendingSockets | undefined;
  #server: Server | undefined;
  #address: { host: string; port: number } | undefined;
  #state: 'new' | 'started' | 'stopped' = 'new';

  constructor(options: TcpTransportOptions) {
    this.#options = options;
    this.#limits = { ...TRANSPORT_LIMITS, ...options.limits };
    this.#tls = new GatewayTls(options.own, options.siteKey, options.certificates);
    this.hlc = options.hlc ?? ownHlc(options);
  }

  /** The bound address. Throws if the transport is not started. */
  get address(): { host: string; port: number } {
    if (this.#address === undefined) throw new LatticeError('INTERNAL', 'The transport has not been started.');
    return this.#address;
  }

  async start(): Promise<void> {
    if (this.#state !== 'new') return;
    this.#state = 'started';
    const { listen, log } = this.#options;
    const server = this.#tls.createServer(
      this.#limits.handshakeTimeoutMs,
      // A gateway with the site key that is not a peer completes TLS, so that it can be told why it is refused.
      (dialer) => this.#peerOf(dialer)?.credential ?? this.#tls.credentialOf(dialer),
      (socket, proven) => this.#accept(socket, proven),
    );
    server.on('tlsClientError', (error, socket) => {
      this.#noteRejected(socket.remoteAddress, socketError(error, false));
      // Destroy the socket, which Node leaves open after a handshake timeout.
      socket.destroy();
    });
    this.#pending = new PendingSockets(server, this.#limits.unauthenticatedMax, () => {
      this.#counters.strangersTurnedAway += 1;
    });
    this.#server = server;
    server.listen(listen.port, listen.host);
    try {
      await once(server, 'listening');
    } catch (error) {
      throw listenError(error, listen.host, listen.port);
    }
    server.on('error', (err) => log.warn({ err }, 'failed to accept a gateway connection'));
    const bound = server.address() as AddressInfo;
    this.#address = { host: bound.address, port: bound.port };
    for (const peer of this.#peers.values()) this.#connect(peer);
  }

  async stop(): Promise<void> {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    for (const link of this.#links.values()) link.stop();
    for (const served of this.#served.values()) served.close();
    this.#pending?.destroyAll();
    const server = this.#server;
    if (server?.listening !== true) return;
    const closed = once(server, 'close');
    server.close();
    await closed;
  }

  setPeer({ name, site = this.#options.own.site, host, port, siteKey }: Peer): PeerId {
    const identity = { site, name };
    const id = peerIdOf(identity, this.#options.own.site);
    const peer = { id, identity, host, port, credential: this.#tls.credentialOf(identity, siteKey) };
    const known = this.#peers.get(id);
    if (known?.host === host && known.port === port && isSameCredential(known.credential, peer.credential)) return id;
    const wasUp = this.#forget(id);
    this.#peers.set(id, peer);
    if (wasUp) this.#listeners.notifyDown(id, { refused: false });
    if (this.#state === 'started' && this.#address !== undefined) this.#connect(peer);
    return id;
  }

  removePeer(id: PeerId): void {
    this.#forget(id);
  }

  peers(): PeerState[] {
    return [...this.#links.values()].map((link) => link.state());
  }

  isUp(id: PeerId): boolean {
    return this.#links.get(id)?.isUp ?? false;
  }

  heardAtMs(id: PeerId): number | undefined {
    return this.isUp(id) ? this.#served.get(id)?.heardAtMs : undefined;
  }

  send(id: PeerId, channel: string, bytes: Uint8Array): boolean {
    if (bytes.length > MESSAGE_BYTES_MAX) {
      this.#counters.droppedTooLarge += 1;
      return false;
    }
    const link = this.#links.get(id);
    if (link !== undefined) return link.send(channel, bytes);
    this.#counters.droppedNotConnected += 1;
    return false;
  }

  async sendStream(id: PeerId, channel: string, meta: Uint8Array, source: ByteSource): Promise<void> {
    const link = this.#links.get(id);
    if (link === undefined) throw new LatticeError('RPC_UNREACHABLE', `${id} is not a peer.`);
    if (meta.length > MESSAGE_BYTES_MAX)
      throw new LatticeError('RPC_FAILED', `Stream metadata too large: ${meta.length} bytes.`);
    await link.sendStream(channel, meta, source);
  }

  onFrame(channel: string, listener: FrameListener): Unsubscribe {
    return this.#listeners.onFrame(channel, listener);
  }

  onStream(channel: string, listener: StreamListener): Unsubscribe {
    return this.#listeners.onStream(channel, listener);
  }

  onPeerUp(listener: (peer: PeerId) => void): Unsubscribe {
    return this.#listeners.onPeerUp(listener);
  }

  onPeerDown(listener: (peer: PeerId, down: PeerDown) => void): Unsubscribe {
    return this.#listeners.onPeerDown(listener);
  }

  counters(): TransportCounters {
    return { ...this.#counters };
  }

  #connect(peer: KnownPeer): void {
    const { own, clock, random, log } = this.#options;
    const link = new PeerLink({
      own,
      peer,
      tls: this.#tls,
      clock,
      hlc: this.hlc,
      random: random.fork(`link to ${peer.id}`),
      log,
      limits: this.#limits,
      counters: this.#counters,
      onUp: () => this.#listeners.notifyUp(peer.id),
      onDown: (down) => this.#listeners.notifyDown(peer.id, down),
    });
    this.#links.set(peer.id, link);
    link.start();
  }

  #forget(id: PeerId): boolean {
    this.#peers.delete(id);
    this.#served.get(id)?.close();
    this.#served.delete(id);
    const wasUp = this.#links.get(id)?.stop() ?? false;
    this.#links.delete(id);
    return wasUp;
  }

  #accept(socket: Socket, proven: Credential | undefined): void {
    const { own, clock } = this.#options;
    const connection = new Connection(socket, clock, this.#counters, socket.remoteAddress ?? '');
    runHandshake({
      connection,
      onFrame: (frame) => onHello(frame, own, (dialer) => this.#objectionTo(dialer, proven)),
      clock,
      timeoutMs: this.#limits.handshakeTimeoutMs,
      onEstablished: (identity) => {
        this.#pending?.release(socket);
        this.#serve(peerIdOf(identity, own.site), connection);
      },
      onFailed: (error) => this.#noteRejected(connection.remoteAddress, error),
    });
  }

  #objectionTo(dialer: GatewayIdentity, proven: Credential | undefined): string | undefined {
    const who = `${dialer.name} of site ${dialer.site}`;
    const peer = this.#peerOf(dialer);
    if (peer === undefined || this.#state === 'stopped') return `${who} is not a peer here.`;
    return proven && isSameCredential(proven, peer.credential) ? undefined : `This key is not accepted for ${who}.`;
  }

  #noteRejected(from: string | undefined, error: LatticeError): void {
    this.#counters.handshakesFailed += 1;
    this.#options.log.debug({ from, code: error.code }, `connection rejected: ${error.message}`);
  }

  #peerOf({ site, name }: GatewayIdentity): KnownPeer | undefined {
    const peer = this.#peers.get(peerIdOf({ site, name }, this.#options.own.site));
    return peer?.identity.site === site && peer.identity.name === name ? peer : undefined;
  }

  #serve(peer: PeerId, connection: Connection): void {
    // Close the peer's previous connection: it redials after losing one, which we may not have noticed yet.
    this.#served.get(peer)?.close();
    const served = new ServedPeer({
      peer,
      connection,
      clock: this.#options.clock,
      hlc: this.hlc,
      log: this.#options.log,
      limits: this.#limits,
      counters: this.#counters,
      listeners: this.#listeners,
      onEnded: () => {
        if (this.#served.get(peer) === served) this.#served.delete(peer);
      },
    });
    this.#served.set(peer, served);
    this.#links.get(peer)?.redialNow();
  }
}

function ownHlc({ clock, log }: TcpTransportOptions): HlcClock {
  const hlc = new HlcClock({ clock });
  hlc.onRefused = ({ peer, aheadMs }) =>
    log.warn(
      { code: 'HLC_STAMP_FUTURE', peer, aheadMs },
      'peer clock is ahead of the local clock (either may be wrong); rejecting its timestamps',
    );
  return hlc;
}
