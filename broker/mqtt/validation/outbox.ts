import type { Duplex } from 'node:stream';

/** The initial output buffer size: enough for a few acknowledgements. */
const SMALL_BYTES = 512;
/** A buffer that reaches this size is flushed before the turn ends. */
const LARGE_BYTES = 64 * 1_024;
const POOLED_SMALL_MAX = 1_024;
const POOLED_LARGE_MAX = 16;

/** Node's internal socket handle. */
interface Handle {
  bytesWritten: number;
  writeQueueSize: number;
}

/** Flushes each outbox once at the end of the event loop turn, and pools their buffers. */
export class FlushScheduler {
  #outboxes: Outbox[] = [];
  readonly #small: Buffer[] = [];
  readonly #large: Buffer[] = [];

  add(outbox: Outbox): void {
    this.#outboxes.push(outbox);
    if (this.#outboxes.length === 1) setImmediate(() => this.#flush());
  }

  takeBuffer(bytes: number): Buffer {
    if (bytes <= SMALL_BYTES) return this.#small.pop() ?? Buffer.allocUnsafeSlow(SMALL_BYTES);
    return (
      (bytes <= LARGE_BYTES ? this.#large.pop() : undefined) ?? Buffer.allocUnsafeSlow(Math.max(bytes, LARGE_BYTES))
    );
  }

  returnBuffer(buffer: Buffer): void {
    if (buffer.length === SMALL_BYTES && this.#small.length < POOLED_SMALL_MAX) this.#small.push(buffer);
    if (buffer.length === LARGE_BYTES && this.#large.length < POOLED_LARGE_MAX) this.#large.push(buffer);
  }

  #flush(): void {
    const outboxes = this.#outboxes;
    this.#outboxes = [];
    for (const outbox of outboxes) outbox.flush();
  }
}

/**
 * Coalesces a client's writes into one per event loop turn, up to 64 KiB plus one packet. Check `isBlocked` before writing
 * unsolicited packets.
 */
export class Outbox {
  readonly #socket: Duplex;
  readonly #flusher: FlushScheduler;
  readonly #isWrittenLater: boolean;
  #isScheduled = false;
  #isClosed = false;
  #bytes = 0;
  /** The buffer that reserve() returns offsets into. */
  buffer: Buffer = EMPTY;

  constructor(socket: Duplex, flusher: FlushScheduler) {
    this.#socket = socket;
    this.#isWrittenLater = 'encrypted' in socket;
    this.#flusher = flusher;
  }

  /** Whether the socket is full or closed. */
  get isBlocked(): boolean {
    return this.#isClosed || this.#socket.writableNeedDrain || this.#socket.destroyed;
  }

  /** Changes whenever the OS accepts more bytes, even within one large packet. */
  get sentBytes(): number {
    const { _handle: handle } = this.#socket as Duplex & { _handle?: Handle | null };
    return handle ? handle.bytesWritten - handle.writeQueueSize : -this.#socket.writableLength;
  }

  /** Returns an offset in `buffer`, which the caller must fill immediately. */
  reserve(bytes: number): number {
    const at = this.#bytes;
    if (at + bytes > this.buffer.length) return this.#reserveMore(bytes);
    if (!this.#isScheduled) this.#schedule();
    this.#bytes = at + bytes;
    return at;
  }

  write(chunk: Uint8Array): void {
    if (chunk.length >= LARGE_BYTES) {
      this.flush();
      if (!this.#isClosed) this.#socket.write(chunk);
      return;
    }
    const at = this.reserve(chunk.length);
    this.buffer.set(chunk, at);
  }

  flush(): void {
    this.#isScheduled = false;
    const bytes = this.#bytes;
    if (bytes === 0) return;
    const { buffer } = this;
    this.#bytes = 0;
    this.buffer = EMPTY;
    if (this.#isClosed || this.#socket.destroyed || this.#socket.writableEnded) this.#flusher.returnBuffer(buffer);
    else this.#send(buffer, bytes);
  }

  /** The socket owns the buffer until the write completes: usually synchronously over TCP, never over TLS. */
  #send(buffer: Buffer, bytes: number): void {
    const chunk = buffer.subarray(0, bytes);
    if (this.#isWrittenLater) {
      this.#socket.write(chunk, (error) => error || this.#flusher.returnBuffer(buffer));
      return;
    }
    this.#socket.write(chunk);
    if (this.#socket.writableLength === 0) this.#flusher.returnBuffer(buffer);
  }

  onceDrained(callback: () => void): void {
    this.#socket.once('drain', callback);
  }

  offDrained(callback: () => void): void {
    this.#socket.removeListener('drain', callback);
  }

  close(): void {
    this.flush();
    this.#isClosed = true;
  }

  #reserveMore(bytes: number): number {
    if (this.#bytes + bytes > LARGE_BYTES) this.flush();
    const gathered = this.#bytes;
    if (gathered + bytes > this.buffer.length) {
      const grown = this.#flusher.takeBuffer(gathered + bytes);
      if (gathered > 0) this.buffer.copy(grown, 0, 0, gathered);
      this.#flusher.returnBuffer(this.buffer);
      this.buffer = grown;
    }
    if (!this.#isScheduled) this.#schedule();
    this.#bytes = gathered + bytes;
    return gathered;
  }

  #schedule(): void {
    this.#isScheduled = true;
    this.#flusher.add(this);
  }
}

const EMPTY: Buffer = Buffer.alloc(0);
