import type { Duplex } from 'node:stream';

/** What one packet of acknowledgements or a few need. */
const SMALL_BYTES = 512;
/** What a turn may gather for one connection before it is written at once. */
const LARGE_BYTES = 64 * 1_024;
const POOLED_SMALL_MAX = 1_024;
const POOLED_LARGE_MAX = 16;

/** Of a socket: what was written to it, and what of that the system has not taken yet. */
interface Handle {
  bytesWritten: number;
  writeQueueSize: number;
}

/** Writes what connections have gathered, once each, when the present turn of the event loop ends. */
export class TurnEnd {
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
 * Gathers what is written to one client, so that a turn of the event loop costs one write. At most 64 KiB and one packet are
 * gathered; beyond that it is written before the turn ends. Whoever writes packets of their own accord asks `isBlocked` first.
 */
export class Outbox {
  readonly #socket: Duplex;
  readonly #turnEnd: TurnEnd;
  readonly #isWrittenLater: boolean;
  #isScheduled = false;
  #isClosed = false;
  #bytes = 0;
  /** Where the bytes go that reserve() has given out. */
  buffer: Buffer = EMPTY;

  constructor(socket: Duplex, turnEnd: TurnEnd) {
    this.#socket = socket;
    this.#isWrittenLater = 'encrypted' in socket;
    this.#turnEnd = turnEnd;
  }

  /** Whether the client reads more slowly than it is written to. */
  get isBlocked(): boolean {
    return this.#isClosed || this.#socket.writableNeedDrain || this.#socket.destroyed;
  }

  /** Changes whenever the system has taken more of what was written, also of one large packet. */
  get sentBytes(): number {
    const { _handle: handle } = this.#socket as Duplex & { _handle?: Handle | null };
    return handle ? handle.bytesWritten - handle.writeQueueSize : -this.#socket.writableLength;
  }

  /** Makes room for so many bytes, which the caller writes into `buffer` from the offset returned, before anything else happens. */
  reserve(bytes: number): number {
    const at = this.#bytes;
    if (at + bytes > this.buffer.length) return this.#reserveMore(bytes);
    if (!this.#isScheduled) this.#schedule();
    this.#bytes = at + bytes;
    return at;
  }

  write(chunk: Uint8Array): void {
    // One that fills the buffer by itself is not worth a copy.
    if (chunk.length >= LARGE_BYTES) {
      this.flush();
      if (!this.#isClosed) this.#socket.write(chunk);
      return;
    }
    const at = this.reserve(chunk.length);
    this.buffer.set(chunk, at);
  }

  /** Writes what was gathered now. */
  flush(): void {
    this.#isScheduled = false;
    const bytes = this.#bytes;
    if (bytes === 0) return;
    const { buffer } = this;
    this.#bytes = 0;
    this.buffer = EMPTY;
    if (this.#isClosed || this.#socket.destroyed || this.#socket.writableEnded) this.#turnEnd.returnBuffer(buffer);
    else this.#send(buffer, bytes);
  }

  /** The buffer belongs to the socket until the write is complete. Over TCP it usually is at once; over TLS never. */
  #send(buffer: Buffer, bytes: number): void {
    const chunk = buffer.subarray(0, bytes);
    if (this.#isWrittenLater) {
      this.#socket.write(chunk, (error) => error || this.#turnEnd.returnBuffer(buffer));
      return;
    }
    this.#socket.write(chunk);
    if (this.#socket.writableLength === 0) this.#turnEnd.returnBuffer(buffer);
  }

  onceDrained(callback: () => void): void {
    this.#socket.once('drain', callback);
  }

  offDrained(callback: () => void): void {
    this.#socket.removeListener('drain', callback);
  }

  /** Writes what was gathered, and nothing any more. */
  close(): void {
    this.flush();
    this.#isClosed = true;
  }

  #reserveMore(bytes: number): number {
    if (this.#bytes + bytes > LARGE_BYTES) this.flush();
    const gathered = this.#bytes;
    if (gathered + bytes > this.buffer.length) {
      const grown = this.#turnEnd.takeBuffer(gathered + bytes);
      if (gathered > 0) this.buffer.copy(grown, 0, 0, gathered);
      this.#turnEnd.returnBuffer(this.buffer);
      this.buffer = grown;
    }
    if (!this.#isScheduled) this.#schedule();
    this.#bytes = gathered + bytes;
    return gathered;
  }

  #schedule(): void {
    this.#isScheduled = true;
    this.#turnEnd.add(this);
  }
}

const EMPTY: Buffer = Buffer.alloc(0);
