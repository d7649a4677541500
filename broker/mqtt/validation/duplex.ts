import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock, Timer } from '../../../core/base/time/index.ts';
import { varintEnd, varintValue } from '../../properties/index.ts';
import type { ConnectSummary } from './connect.ts';
import { FlushScheduler, Outbox } from './outbox.ts';
import type { PacketInterceptor } from './packet-interceptor.ts';
import { encodeReply, REASON } from './reasons.ts';
import { type PacketLimits, PacketScanner } from './scanner.ts';
import type { Violation } from './violation.ts';

export interface StrictOptions extends PacketLimits {
  /** Time allowed for the complete CONNECT. Default: unlimited. */
  connectTimeoutMs?: number;
  clock: Clock;
  /** Called once, when the CONNECT is accepted. */
  onAccepted?: () => void;
  /** Charges the memory of a partial packet, or releases it if negative. False ends the connection. */
  reserve?: (bytes: number) => boolean;
  /** Shared by connections that flush together. Default: a private one. */
  flusher?: FlushScheduler;
  /** A source of chunks that are valid only during the callback. Default: the socket's `data` events. */
  onChunk?: ((callback: (chunk: Buffer) => void) => void) | undefined;
}

export interface StrictStream extends Duplex {
  /** Buffers all writes to the client, in order. */
  readonly outbox: Outbox;
  /** Offers packets to the interceptor before the stream's reader. */
  useInterceptor(interceptor: PacketInterceptor): void;
  /** Resumes reading after the interceptor paused it. */
  resumeReading(): void;
  /** Bytes that may be scanned before the next call. After 0, reading pauses until `unthrottle`. */
  allowedBytes: () => number;
  unthrottle(): void;
  /** Undefined before a valid CONNECT. */
  readonly connect: ConnectSummary | undefined;
  readonly isAccepted: boolean;
  /** Between CONNECT and CONNACK: whether the client has already closed the connection, without sending anything else. */
  isAbandoned(): Promise<boolean>;
  /** Sends a last packet, gives the client time to read it, and destroys the stream. */
  closeWith(packet: Uint8Array): void;
  /** Ends the connection for a violation that depends on session state. */
  violate(violation: Violation): void;
}

export interface ViolationContext {
  /** Undefined before CONNECT; empty if the broker generates the id. */
  clientId: string | undefined;
  username?: string | undefined;
}

const NO_BYTES: Buffer = Buffer.alloc(0);
/** How long a client has to read the last packet, before and after authentication. */
const REFUSAL_LINGER_MS = 1_000;
const DISCONNECT_LINGER_MS = 30_000;
/** After this many packets, a connection waits for the next turn of the event loop. Node would read up to 2 MiB in one. */
const PACKETS_PER_TURN = 1_000;
/** After a TCP read shorter than this, there is no need to yield to the event loop: Node moves on to the next socket anyway. */
const SHORT_READ_BYTES = 32 * 1_024;
/** A partial packet up to this size is not charged to the memory quota, so that an ordinary reading is never refused. */
const UNCHARGED_BYTES = 4 * 1_024;

/**
 * Wraps a client's socket so that the broker reads only whole, valid MQTT packets. Writes pass through unchanged.
 *
 * The first violation calls onViolation with PACKET_MALFORMED, PACKET_TOO_LARGE, PROTOCOL_UNSUPPORTED or CONNECT_TIMEOUT. The
 * socket is destroyed, after a CONNACK or DISCONNECT if the standard requires one, and the broker sees a clean close. Valid but
 * unacknowledged packets just before the bad one may be lost.
 *
 * Reading pauses between CONNECT and an accepting CONNACK, so an unauthenticated client costs at most connectPacketBytesMax plus
 * one chunk.
 */
export function strictDuplex(
  socket: Duplex,
  options: StrictOptions,
  onViolation: (violation: LatticeError, context: ViolationContext) => void,
): StrictStream {
  return new StrictDuplex(socket, options, onViolation);
}

class StrictDuplex extends Duplex implements StrictStream {
  readonly outbox: Outbox;
  isAccepted = false;
  allowedBytes = (): number => Number.POSITIVE_INFINITY;
  readonly #socket: Duplex;
  readonly #clock: Clock;
  readonly #scanner: PacketScanner;
  readonly #onViolation: (violation: LatticeError, context: ViolationContext) => void;
  readonly #reserve: StrictOptions['reserve'];
  #reservedBytes = 0;
  #onAccepted: (() => void) | undefined;
  #connectTimer: Timer | undefined;
  #connectSeen = false;
  /** Whether the current chunk is in a shared buffer and must be copied to be kept. */
  #isBorrowed = false;
  #awaitsConnack = false;
  /** Collects the first written bytes until they form a CONNACK; then undefined. */
  #connack: Buffer | undefined = NO_BYTES;
  /** The unread rest of a chunk, after CONNECT or beyond the allowed bytes. */
  #held: Buffer | undefined;
  #isYielding = false;
  #yieldAtPackets = PACKETS_PER_TURN;
  #pendingWrite: ((error?: Error | null) => void) | undefined;
  #socketEnded = false;
  #refused = false;
  #interceptor: PacketInterceptor | undefined;
  #readerWantsMore = true;
  #interceptorWantsMore = true;

  constructor(
    socket: Duplex,
    options: StrictOptions,
    onViolation: (violation: LatticeError, context: ViolationContext) => void,
  ) {
    super({
      readableHighWaterMark: socket.readableHighWaterMark,
      writableHighWaterMark: socket.writableHighWaterMark,
      decodeStrings: true,
    });
    this.#socket = socket;
    this.outbox = new Outbox(socket, options.flusher ?? new FlushScheduler());
    this.#clock = options.clock;
    this.#scanner = new PacketScanner(options);
    this.#onViolation = onViolation;
    this.#reserve = options.reserve;
    this.#onAccepted = options.onAccepted;
    if (options.connectTimeoutMs !== undefined) {
      const timeoutMs = options.connectTimeoutMs;
      this.#connectTimer = options.clock.setTimer(timeoutMs, () => {
        this.violate({ error: new LatticeError('CONNECT_TIMEOUT', `No CONNECT within ${timeoutMs} ms.`) });
      });
    }
    if (options.onChunk === undefined) socket.on('data', this.#onData);
    else options.onChunk((chunk) => this.#onBorrowed(chunk));
    socket.on('end', this.#onEnd);
    socket.on('error', this.#onError);
    socket.on('close', this.#onClose);
  }

  get connect(): ConnectSummary | undefined {
    return this.#scanner.connect;
  }

  async isAbandoned(): Promise<boolean> {
    if (this.#held !== undefined) return false;
    // Further data is held, and pauses the socket again. The first turn may end without another poll of the sockets.
    this.#socket.resume();
    for (let turn = 0; turn < 2; turn++) await nextTurn();
    return this.#held === undefined && (this.#socketEnded || this.destroyed);
  }

  useInterceptor(interceptor: PacketInterceptor): void {
    this.#interceptor = interceptor;
    this.#scanner.interceptor = interceptor;
  }

  resumeReading(): void {
    this.#interceptorWantsMore = true;
    if (this.#held !== undefined && this.isAccepted) this.unthrottle();
    else this.#resumeIfWanted();
  }

  unthrottle(): void {
    // Resume in the next event loop turn, because the caller may be resuming many connections or handling this one's messages.
    setImmediate(() => this.#takeHeld());
  }

  #onBorrowed(chunk: Buffer): void {
    this.#isBorrowed = true;
    if (this.#refused === false) this.#onData(chunk);
    this.#isBorrowed = false;
  }

  readonly #onData = (chunk: Buffer): void => {
    let at = 0;
    while (at < chunk.length && !this.#awaitsConnack && !this.destroyed) {
      const allowed = this.isAccepted ? this.allowedBytes() : chunk.length;
      if (allowed === 0) break;
      at += this.#scan(at === 0 && allowed >= chunk.length ? chunk : chunk.subarray(at, at + allowed));
    }
    if (this.#interceptor !== undefined) this.#interceptorWantsMore = this.#interceptor.chunkDone();
    if (this.isAccepted && !this.destroyed) this.#chargePartial();
    if (this.destroyed) return;
    if (at < chunk.length) this.#held = this.#isBorrowed ? Buffer.from(chunk.subarray(at)) : chunk.subarray(at);
    const isDrained = this.#isBorrowed && chunk.length < SHORT_READ_BYTES;
    if (!isDrained && this.#scanner.packets >= this.#yieldAtPackets) this.#yield();
    if (!this.#wantsMore) this.#socket.pause();
  };

  #chargePartial(): void {
    const growth = Math.max(0, this.#scanner.bufferedBytes - UNCHARGED_BYTES) - this.#reservedBytes;
    if (growth === 0 || this.#reserve?.(growth) !== false) this.#reservedBytes += growth;
    else {
      const error = new LatticeError('QUOTA_EXCEEDED', 'The account has too many unfinished packets.');
      this.violate({ error, reasonCode: REASON.quotaExceeded });
    }
  }

  /** Returns the number of bytes consumed. */
  #scan(chunk: Buffer): number {
    const { runs, consumed, violation } = this.#scanner.feed(chunk);
    for (const run of runs) this.#readerWantsMore = this.push(this.#isBorrowed ? Buffer.from(run) : run);
    if (violation !== undefined) this.violate(violation);
    else if (this.#scanner.connect !== undefined && !this.#connectSeen) {
      this.#connectSeen = true;
      this.#awaitsConnack = true;
      this.#connectTimer?.cancel();
      this.#connectTimer = undefined;
    }
    return consumed;
  }

  #yield(): void {
    this.#yieldAtPackets = this.#scanner.packets + PACKETS_PER_TURN;
    this.#isYielding = true;
    setImmediate(() => {
      this.#isYielding = false;
      this.#resumeIfWanted();
    });
  }

  get #wantsMore(): boolean {
    if (this.#held !== undefined || this.#isYielding || this.#awaitsConnack) return false;
    return this.#readerWantsMore && this.#interceptorWantsMore;
  }

  readonly #onEnd = (): void => {
    this.#socketEnded = true;
    if (!this.#refused && this.#held === undefined) this.push(null);
  };

  readonly #onError = (error: Error): void => {
    this.destroy(this.#refused ? undefined : error);
  };

  readonly #onClose = (): void => {
    if (this.#pendingWrite !== undefined)
      this.#writeDone(new LatticeError('UNREACHABLE', 'The client closed the connection.'));
    // Let the broker read what the client sent before closing.
    if (this.#socketEnded && !this.#refused && !this.readableEnded) this.once('end', () => this.destroy());
    else this.destroy();
  };

  override _read(): void {
    this.#readerWantsMore = true;
    this.#resumeIfWanted();
  }

  #resumeIfWanted(): void {
    if (this.#wantsMore && !this.#refused && this.#socket.isPaused()) this.#socket.resume();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#forward(chunk);
    this.#passOn(done);
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    for (const { chunk } of chunks) this.#forward(chunk);
    this.#passOn(done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.outbox.close();
    this.#socket.end(() => done());
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#connectTimer?.cancel();
    this.#held = undefined;
    this.#scanner.close();
    this.#chargePartial();
    this.outbox.close();
    if (!this.#refused) this.#socket.destroy();
    done(error);
  }

  /** Backpressure: a write completes once the socket has room. */
  #passOn(done: (error?: Error | null) => void): void {
    if (!this.outbox.isBlocked || this.#socket.destroyed) {
      done();
      return;
    }
    this.#pendingWrite = done;
    this.#socket.once('drain', this.#onDrain);
  }

  readonly #onDrain = (): void => this.#writeDone(null);

  #writeDone(error: Error | null): void {
    const done = this.#pendingWrite;
    this.#pendingWrite = undefined;
    this.#socket.removeListener('drain', this.#onDrain);
    done?.(error);
  }

  /** The broker's first packet is its CONNACK, section 3.2: fixed header, session present, return code. */
  #forward(chunk: Buffer): void {
    if (this.#connack === undefined) {
      this.outbox.write(chunk);
      return;
    }
    const written = Buffer.concat([this.#connack, chunk]);
    const bodyAt = varintEnd(written, 1);
    const end = bodyAt + varintValue(written, 1);
    this.#connack = written.length < end ? written : undefined;
    if (written.length < end) return;
    const code = written[bodyAt + 1] as number;
    this.outbox.write(written);
    // Accept only after writing the CONNACK, because the fast path may respond at once to packets that arrived behind CONNECT.
    if (written[0] === 0x20 && code === 0) this.#accept();
  }

  #accept(): void {
    this.isAccepted = true;
    this.#awaitsConnack = false;
    this.#onAccepted?.();
    this.#onAccepted = undefined;
    this.#socket.resume();
    this.#takeHeld();
  }

  #takeHeld(): void {
    const held = this.#held;
    if (held === undefined || !this.#interceptorWantsMore) return;
    this.#held = undefined;
    this.#onData(held);
    if (this.#socketEnded && !this.destroyed) this.#onEnd();
    this.#resumeIfWanted();
  }

  violate({ error, connackCode, username, reasonCode = REASON.malformedPacket }: Violation): void {
    if (this.destroyed) return;
    const { connect, isMqtt5 } = this.#scanner;
    this.#onViolation(error, { clientId: connect?.clientId, username });
    if (isMqtt5 && error.code !== 'CONNECT_TIMEOUT') {
      const cmd = this.isAccepted ? 'disconnect' : 'connack';
      // Omit the reason string after an invalid CONNECT, because the client's Maximum Packet Size is then unknown.
      this.closeWith(
        encodeReply({ cmd, reasonCode, sessionPresent: false }, connect && error.message, connect?.packetBytesMax),
      );
    } else if (connackCode === undefined) this.destroy();
    else this.closeWith(Uint8Array.of(0x20, 2, 0, connackCode));
  }

  /** Keeps reading and discarding, because unread input would turn the close into a TCP reset. */
  closeWith(packet: Uint8Array): void {
    if (this.destroyed) return;
    const socket = this.#socket;
    this.#refused = true;
    socket.removeListener('data', this.#onData);
    this.destroy();
    if (socket.destroyed) return;
    const timer = this.#clock.setTimer(this.isAccepted ? DISCONNECT_LINGER_MS : REFUSAL_LINGER_MS, () =>
      socket.destroy(),
    );
    socket.once('close', () => timer.cancel());
    socket.end(packet);
    socket.resume();
  }
}
