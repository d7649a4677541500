import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { HlcClock } from '../../../../core/base/time/index.ts';
import type { ByteSource } from '../types.ts';
import { CHUNK_BYTES_MAX, STREAM_WINDOW_BYTES } from '../wire/index.ts';
import type { Connection } from './connection.ts';

export class OutgoingStreams {
  readonly #connection: Connection;
  readonly #hlc: HlcClock;
  readonly #streams = new Map<number, OutgoingStream>();
  #lastId = 0;

  constructor(connection: Connection, hlc: HlcClock) {
    this.#connection = connection;
    this.#hlc = hlc;
  }

  async send(channel: string, meta: Uint8Array, source: ByteSource): Promise<void> {
    const id = ++this.#lastId;
    const stream = new OutgoingStream(id, this.#connection);
    this.#streams.set(id, stream);
    try {
      this.#connection.send({ kind: 'streamBegin', stream: id, stampMs: this.#hlc.now(), channel, body: meta });
      await stream.run(source);
    } finally {
      this.#streams.delete(id);
    }
  }

  onTaken(id: number, bytes: number): void {
    this.#streams.get(id)?.taken(bytes);
  }

  onDone(id: number): void {
    this.#streams.get(id)?.done();
  }

  onFailed(id: number, reason: string): void {
    this.#streams.get(id)?.fail(new LatticeError('RPC_FAILED', `The stream was rejected: ${reason}`));
  }

  onDrain(): void {
    for (const stream of this.#streams.values()) stream.wake();
  }

  /** Fails all outgoing streams. Call it when the connection has ended. */
  failAll(error: LatticeError): void {
    for (const stream of this.#streams.values()) {
      stream.fail(new LatticeError('RPC_UNREACHABLE', 'The connection closed during a stream.', { cause: error }));
    }
  }
}

class OutgoingStream {
  readonly #id: number;
  readonly #connection: Connection;
  readonly #answer = Promise.withResolvers<void>();
  /** Bytes sent but not yet read by the receiver's listener. */
  #outstandingBytes = 0;
  #isOver = false;
  #wake: () => void = () => {};

  constructor(id: number, connection: Connection) {
    this.#id = id;
    this.#connection = connection;
  }

  /** Settles as soon as the receiver responds or the connection ends, even if the source is still pending. */
  run(source: ByteSource): Promise<void> {
    const pumped = this.#pump(source).then(() => this.#answer.promise);
    return Promise.race([this.#answer.promise, pumped]);
  }

  taken(bytes: number): void {
    this.#outstandingBytes -= bytes;
    this.wake();
  }

  done(): void {
    this.#isOver = true;
    this.#answer.resolve();
  }

  fail(error: LatticeError): void {
    this.#isOver = true;
    this.#answer.reject(error);
    this.wake();
  }

  wake(): void {
    this.#wake();
  }

  async #pump(source: ByteSource): Promise<void> {
    const stream = this.#id;
    try {
      for await (const bytes of source) {
        for (let at = 0; at < bytes.length; at += CHUNK_BYTES_MAX) {
          const chunk = bytes.subarray(at, at + CHUNK_BYTES_MAX);
          await this.#room(chunk.length);
          if (this.#isOver) return;
          this.#outstandingBytes += chunk.length;
          this.#connection.send({ kind: 'streamChunk', stream, body: chunk });
        }
        if (this.#isOver) return;
      }
      this.#connection.send({ kind: 'streamEnd', stream });
    } catch (error) {
      this.#connection.send({ kind: 'streamAbort', stream });
      throw error;
    }
  }

  /** Waits for room in the receiver's window, and until the socket buffers at most one chunk, so that other frames are not delayed. */
  async #room(bytes: number): Promise<void> {
    while (
      !this.#isOver &&
      (this.#outstandingBytes + bytes > STREAM_WINDOW_BYTES || this.#connection.writableBytes > CHUNK_BYTES_MAX)
    ) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}
