import type { Logger } from 'pino';
import { errnoOf, LatticeError } from '../../../../core/base/errors/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import { backoffMs, type Clock, type HlcClock, type Timer } from '../../../../core/base/time/index.ts';
import type { TransportLimits } from '../limits.ts';
import type { ByteSource, GatewayIdentity, PeerDown, PeerId, PeerState, TransportCounters } from '../types.ts';
import { type Frame, frameFault, hello, onHelloReply } from '../wire/index.ts';
import { Connection, type Ending } from './connection.ts';
import type { Credential, GatewayTls } from './gateway-tls.ts';
import { OutgoingStreams } from './outgoing-streams.ts';
import { RoundTrip } from './round-trip.ts';
import { runHandshake } from './run-handshake.ts';
import { SilenceWatch } from './silence-watch.ts';

export interface KnownPeer {
  id: PeerId;
  identity: GatewayIdentity;
  host: string;
  port: number;
  credential: Credential;
}

export interface PeerLinkOptions {
  own: GatewayIdentity;
  peer: KnownPeer;
  tls: GatewayTls;
  clock: Clock;
  hlc: HlcClock;
  random: Random;
  log: Logger;
  limits: TransportLimits;
  counters: TransportCounters;
  onUp: () => void;
  onDown: (down: PeerDown) => void;
}

/** Interval between the redials that determine why a connection was lost. */
const REDIAL_MS = 5;
/**
 * A busy connection is pinged only once in this many ticks, to measure the round-trip time. It needs no liveness pings, since the peer
 * answers any data with a keepalive.
 */
const BUSY_PING_TICKS = 10;

interface Session {
  connection: Connection;
  streams: OutgoingStreams;
  roundTrip: RoundTrip;
  watch: SilenceWatch;
}

/**
 * Our outgoing connection to one peer, which carries our frames and its replies; the peer dials its own for the other direction.
 * A lost connection is redialled immediately: if that is refused, the process is dead, and listeners learn it within a round
 * trip. Later attempts use a jittered backoff.
 */
export class PeerLink {
  readonly #options: PeerLinkOptions;
  #session: Session | undefined;
  #dialling: Connection | undefined;
  #retry: Timer | undefined;
  #failures = 0;
  /** Set from losing a connection until onDown is called, while redials determine whether the peer's process is dead. */
  #verdict: { byRemote: boolean; timer: Timer } | undefined;
  #lastError: LatticeError | undefined;
  #hasSent = false;
  #isStopped = false;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  start(): void {
    this.#dial();
  }

  /** Closes the link; no callbacks fire afterwards. Returns whether the peer was last reported as up. Idempotent. */
  stop(): boolean {
    const wasUp = this.#session !== undefined || this.#verdict !== undefined;
    this.#isStopped = true;
    this.#retry?.cancel();
    this.#verdict?.timer.cancel();
    this.#verdict = undefined;
    const removal = new LatticeError('RPC_UNREACHABLE', 'The peer was removed from the transport.');
    this.#dialling?.abandon(removal);
    const session = this.#session;
    this.#session = undefined;
    session?.watch.stop();
    session?.connection.close();
    session?.streams.failAll(removal);
    return wasUp;
  }

  /** The peer has just dialled us, so skip the backoff and dial now. */
  redialNow(): void {
    if (this.#session !== undefined || this.#dialling !== undefined || this.#isStopped) return;
    this.#retry?.cancel();
    this.#dial();
  }

  get isUp(): boolean {
    return this.#session !== undefined;
  }

  state(): PeerState {
    const session = this.#session;
    return {
      id: this.#options.peer.id,
      isUp: this.isUp,
      roundTripMs: session?.roundTrip.smoothedMs,
      roundTripMsMin: session?.roundTrip.minMs,
      lastError: session === undefined ? this.#lastError?.message : undefined,
    };
  }

  send(channel: string, bytes: Uint8Array): boolean {
    const { counters, limits, hlc } = this.#options;
    const connection = this.#session?.connection;
    if (connection === undefined) {
      counters.droppedNotConnected += 1;
      return false;
    }
    if (connection.writableBytes + bytes.length > limits.queueBytesMax) {
      counters.droppedQueueFull += 1;
      return false;
    }
    counters.framesSent += 1;
    this.#hasSent = true;
    connection.send({ kind: 'message', stampMs: hlc.now(), channel, body: bytes });
    return true;
  }

  async sendStream(channel: string, meta: Uint8Array, source: ByteSource): Promise<void> {
    const { counters, peer } = this.#options;
    if (this.#session === undefined) {
      counters.streamsFailed += 1;
      throw new LatticeError('RPC_UNREACHABLE', `There is no connection to ${peer.id}.`);
    }
    try {
      await this.#session.streams.send(channel, meta, source);
      counters.streamsSent += 1;
    } catch (error) {
      counters.streamsFailed += 1;
      throw error;
    }
  }

  #dial(): void {
    const { own, peer, tls, clock, limits, counters } = this.#options;
    const socket = tls.connect(peer.host, peer.port, peer.credential);
    const connection = new Connection(socket, clock, counters, `${peer.host}:${peer.port}`);
    this.#dialling = connection;
    socket.once('secureConnect', () => connection.sendHandshake(hello(own, peer.identity)));
    runHandshake({
      connection,
      onFrame: (frame) => onHelloReply(frame, peer.identity),
      clock,
      timeoutMs: limits.handshakeTimeoutMs,
      onEstablished: () => this.#onEstablished(connection),
      onFailed: (error) => this.#onFailed(error),
    });
  }

  #onEstablished(connection: Connection): void {
    const { peer, clock, hlc, limits, counters, log, onUp } = this.#options;
    this.#dialling = undefined;
    this.#notifyDown(false);
    if (this.#isStopped) return;
    const roundTrip = new RoundTrip();
    const streams = new OutgoingStreams(connection, hlc);
    const ping = (): void => connection.send({ kind: 'ping', id: roundTrip.ping(clock.monotonicMs()) });
    const onSilence = (): void =>
      connection.abandon(new LatticeError('RPC_UNREACHABLE', `Heartbeat from ${peer.id} timed out.`));
    let ticks = 0;
    const onTick = (): void => {
      if (ticks++ % BUSY_PING_TICKS === 0 || !this.#hasSent) ping();
      this.#hasSent = false;
    };
    const watch = new SilenceWatch(clock, limits, { onTick, onSilence });
    const session = { connection, streams, roundTrip, watch };
    connection.onFrame = (frame) => this.#onFrame(session, frame);
    connection.onDrain = () => streams.onDrain();
    connection.onClose = (ending) => this.#onLost(session, ending);
    this.#session = session;
    this.#failures = 0;
    this.#lastError = undefined;
    counters.connectionsOpened += 1;
    ping();
    log.info({ peer: peer.id }, 'connected to the gateway');
    onUp();
  }

  #onFrame({ streams, roundTrip, watch }: Session, frame: Frame): void {
    watch.heard();
    switch (frame.kind) {
      case 'pong':
        if (!roundTrip.pong(frame.id, this.#options.clock.monotonicMs())) throw frameFault('Unsolicited PONG.');
        return;
      case 'streamTaken':
        streams.onTaken(frame.stream, frame.bytes);
        return;
      case 'streamDone':
        streams.onDone(frame.stream);
        return;
      case 'streamFailed':
        streams.onFailed(frame.stream, frame.reason);
        return;
      default:
        throw frameFault(`Unexpected "${frame.kind}" frame from a listener.`);
    }
  }

  #onLost({ streams, watch }: Session, { error, byRemote }: Ending): void {
    const { peer, clock, limits, counters, log } = this.#options;
    watch.stop();
    this.#session = undefined;
    this.#lastError = error;
    counters.connectionsLost += 1;
    if (error.code !== 'RPC_UNREACHABLE') counters.framesInvalid += 1;
    log.warn({ peer: peer.id, code: error.code }, `gateway connection lost: ${error.message}`);
    this.#verdict = { byRemote, timer: clock.setTimer(limits.verdictTimeoutMs, () => this.#notifyDown(false)) };
    streams.failAll(error);
    if (!this.#isStopped) this.#dial();
  }

  #onFailed(error: LatticeError): void {
    const { peer, clock, random, limits, counters, log } = this.#options;
    this.#dialling = undefined;
    if (this.#isStopped) return;
    const isRefused = errnoOf(error.cause) === 'ECONNREFUSED';
    if (error.code !== 'RPC_UNREACHABLE') counters.handshakesFailed += 1;
    // Log only when the reason changes, since attempts continue while the peer is down.
    if (this.#lastError?.message !== error.message) {
      log.warn({ peer: peer.id, code: error.code }, `no connection to the gateway: ${error.message}`);
    }
    this.#lastError = error;
    if (isRefused) this.#notifyDown(this.#verdict?.byRemote === true);
    // Redial quickly: a dying process may accept and reset one connection, but will refuse the next.
    const waitMs = this.#verdict === undefined ? backoffMs(this.#failures++, random, limits.backoff) : REDIAL_MS;
    if (!this.#isStopped) this.#retry = clock.setTimer(waitMs, () => this.#dial());
  }

  #notifyDown(refused: boolean): void {
    const verdict = this.#verdict;
    if (verdict === undefined) return;
    verdict.timer.cancel();
    this.#verdict = undefined;
    this.#options.onDown({ refused });
  }
}
