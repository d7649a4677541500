import type { Duplex } from 'node:stream';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { FRAME_BYTES_MAX, type Frame, FrameReader } from '../wire/index.ts';
import { linkError } from './link-error.ts';

/** Time for the peer to read a refusal before the socket is destroyed. */
const LINGER_MS = 1_000;
/** Limit on one socket write. Each is one WebSocket message, which the receiver buffers whole, even before authentication. */
export const WRITE_BYTES_MAX = 64 * 1024;

/**
 * Frames over TCP, TLS or WebSocket. Calls onClose once, with LINK_DOWN, LINK_CERTIFICATE or LINK_PROTOCOL. Writes in one tick
 * are coalesced.
 */
export class Connection {
  readonly #stream: Duplex;
  readonly #clock: Clock;
  readonly #reader = new FrameReader();
  readonly remoteAddress: string;
  /** On an accepted connection: the public key hash (pin) of the peer's verified certificate. */
  readonly keyPin: string | undefined;
  #isOver = false;
  #isCorked = false;
  onFrame: (frame: Frame) => void = () => {};
  /** Called on any received bytes, because a large frame takes long on a slow link. */
  onActivity: () => void = () => {};
  onClose: (error: LatticeError) => void = () => {};
  onDrain: () => void = () => {};

  constructor(stream: Duplex, clock: Clock, remoteAddress: string, keyPin?: string) {
    this.#stream = stream;
    this.#clock = clock;
    this.remoteAddress = remoteAddress;
    this.keyPin = keyPin;
    stream.on('data', (chunk: Buffer) => this.#onData(chunk));
    stream.on('drain', () => {
      if (!this.#isOver) this.onDrain();
    });
    stream.on('error', (cause) => this.#over(linkError(cause)));
    stream.on('close', () => this.#over(new LatticeError('LINK_DOWN', 'The remote broker closed the connection.')));
    stream.on('end', () => stream.destroy());
  }

  get writableBytes(): number {
    return this.#stream.writableLength;
  }

  /** Allows full-size frames. Call after authentication. */
  trust(): void {
    this.#reader.frameBytesMax = FRAME_BYTES_MAX;
  }

  send(frame: Buffer): void {
    if (this.#isOver) return;
    if (!this.#isCorked) {
      this.#isCorked = true;
      this.#stream.cork();
      process.nextTick(() => {
        this.#isCorked = false;
        this.#stream.uncork();
      });
    }
    for (let at = 0; at < frame.length; at += WRITE_BYTES_MAX) {
      this.#stream.write(frame.length <= WRITE_BYTES_MAX ? frame : frame.subarray(at, at + WRITE_BYTES_MAX));
    }
  }

  /** With `lastFrame`, flushes pending frames and then sends it; otherwise discards them. Does not call onClose. */
  close(lastFrame?: Buffer): void {
    if (this.#isOver) return;
    if (lastFrame !== undefined) this.send(lastFrame);
    this.#isOver = true;
    if (lastFrame === undefined) {
      this.#stream.destroy();
      return;
    }
    // Keep reading and discarding: unread input would turn the close into a TCP reset, which could lose the frame.
    const timer = this.#clock.setTimer(LINGER_MS, () => this.#stream.destroy());
    this.#stream.once('close', () => timer.cancel());
    this.#stream.end();
  }

  #onData(chunk: Buffer): void {
    if (this.#isOver) return;
    this.onActivity();
    try {
      for (const frame of this.#reader.feed(chunk)) {
        this.onFrame(frame);
        if (this.#isOver) return;
      }
    } catch (error) {
      this.#over(
        error instanceof LatticeError ? error : new LatticeError('INTERNAL', messageOf(error), { cause: error }),
      );
    }
  }

  #over(error: LatticeError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stream.destroy();
    this.onClose(error);
  }
}
