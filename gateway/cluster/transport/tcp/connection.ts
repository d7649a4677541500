import type { Socket } from 'node:net';
import { FrameCutter } from '../../../../core/base/bytes/index.ts';
import { errnoOf, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { isTlsError } from '../../../../core/net/links/index.ts';
import type { TransportCounters } from '../types.ts';
import {
  decodeFrame,
  decodeHandshake,
  encodeHandshake,
  encodeHead,
  FRAME_BYTES_MAX,
  type Frame,
  frameFault,
  HANDSHAKE_FRAME_BYTES_MAX,
  type HandshakeFrame,
  lengthPrefix,
} from '../wire/index.ts';

/** Time that the peer gets to read the rejection before the socket is destroyed. */
const LINGER_MS = 1_000;
const NO_BODY = new Uint8Array();

export interface Ending {
  /** RPC_UNREACHABLE, PEER_REFUSED, PEER_FRAME_INVALID, or INTERNAL when a listener threw something else. */
  error: LatticeError;
  /** The other end closed or reset the connection. */
  byRemote: boolean;
}

/**
 * A TLS socket that carries the handshake and, after establish(), frames. Calls onClose once with the cause, unless close() ended
 * it. Frames sent in one tick are written together.
 */
export class Connection {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #counters: TransportCounters;
  readonly #cutter = new FrameCutter(HANDSHAKE_FRAME_BYTES_MAX, frameFault);
  #isEstablished = false;
  #isOver = false;
  #isCorked = false;
  /** The other end's address, for the log. */
  readonly remoteAddress: string;
  /** Called when data arrives, before any frames that it completes are delivered. */
  onBytes: () => void = () => {};
  onHandshake: (frame: HandshakeFrame) => void = () => {};
  onFrame: (frame: Frame) => void = () => {};
  onDrain: () => void = () => {};
  onClose: (ending: Ending) => void = () => {};

  constructor(socket: Socket, clock: Clock, counters: TransportCounters, remoteAddress: string) {
    this.#socket = socket;
    this.#clock = clock;
    this.#counters = counters;
    this.remoteAddress = remoteAddress;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('drain', () => {
      if (!this.#isOver) this.onDrain();
    });
    socket.on('error', (cause) => {
      const byRemote = ['ECONNRESET', 'EPIPE'].includes(errnoOf(cause) ?? '');
      this.#over({ error: socketError(cause, this.#isEstablished), byRemote });
    });
    socket.on('end', () => socket.destroy());
    socket.on('close', () =>
      this.#over({ error: unreachable('The remote gateway closed the connection.'), byRemote: true }),
    );
  }

  get writableBytes(): number {
    return this.#socket.writableLength;
  }

  sendHandshake(frame: HandshakeFrame): void {
    this.#write(encodeHandshake(frame));
  }

  /** Ends the handshake, and allows frames of full size. */
  establish(): void {
    this.#isEstablished = true;
    this.#cutter.frameBytesMax = FRAME_BYTES_MAX;
  }

  send(frame: Frame<Uint8Array>): void {
    this.#write(encodeHead(frame), 'body' in frame ? frame.body : undefined);
  }

  /** Closes, after sending a final handshake frame if given. onClose is not called. Idempotent. */
  close(lastFrame?: HandshakeFrame): void {
    if (this.#isOver) return;
    if (lastFrame !== undefined) this.sendHandshake(lastFrame);
    this.#isOver = true;
    if (lastFrame === undefined) {
      this.#socket.destroy();
      return;
    }
    // Keep draining input: unread data would turn the close into a reset that overtakes the frame.
    const timer = this.#clock.setTimer(LINGER_MS, () => this.#socket.destroy());
    this.#socket.once('close', () => timer.cancel());
    this.#socket.end();
  }

  /** Closes as if the socket had failed, so onClose is called. */
  abandon(error: LatticeError): void {
    this.#over({ error, byRemote: false });
  }

  #write(head: Buffer, body: Uint8Array = NO_BODY): void {
    if (this.#isOver) return;
    const bytes = Buffer.concat([lengthPrefix(head.length + body.length), head, body]);
    if (!this.#isCorked) {
      this.#isCorked = true;
      this.#socket.cork();
      process.nextTick(() => {
        this.#isCorked = false;
        this.#socket.uncork();
      });
    }
    this.#counters.bytesSent += bytes.length;
    this.#socket.write(bytes);
  }

  #onData(chunk: Buffer): void {
    if (this.#isOver) return;
    this.#counters.bytesReceived += chunk.length;
    this.onBytes();
    try {
      for (const content of this.#cutter.feed(chunk)) {
        if (this.#isEstablished) this.onFrame(decodeFrame(content));
        else this.onHandshake(decodeHandshake(content));
        if (this.#isOver) return;
      }
    } catch (error) {
      const coded =
        error instanceof LatticeError ? error : new LatticeError('INTERNAL', messageOf(error), { cause: error });
      this.abandon(coded);
    }
  }

  #over(ending: Ending): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#socket.destroy();
    this.onClose(ending);
  }
}

/** Classifies the error of a gateway connection's socket. */
export function socketError(cause: Error & { reason?: string }, isEstablished: boolean): LatticeError {
  if (!isTlsError(cause)) return unreachable(`${messageOf(cause)}.`, cause);
  // Prefer the short reason: OpenSSL's full message includes addresses and source paths.
  const reason = cause.reason ?? messageOf(cause);
  if (isEstablished) return frameFault(`TLS failed: ${reason}.`, cause);
  const hint = errnoOf(cause)?.startsWith('ERR_SSL')
    ? ' The other end may have the key of another site, or require a certificate.'
    : '';
  return new LatticeError('PEER_REFUSED', `TLS handshake failed: ${reason}.${hint}`, { cause });
}

function unreachable(detail: string, cause?: unknown): LatticeError {
  return new LatticeError('RPC_UNREACHABLE', detail, { cause });
}
