import { Duplex } from 'node:stream';
import type { MessagePort } from 'node:worker_threads';

/** Data, the number of bytes that the reader has consumed, or null for end of stream. */
type Frame = Uint8Array | number | null;

/** A writer waits once this much is unread, as at a full socket buffer. */
const WINDOW_BYTES = 128 * 1_024;

/** One end of a byte stream inside the process. It behaves like a socket: writes are copied, and arrive in a later turn. */
class Pipe extends Duplex {
  readonly #send: (frame: Frame) => void;
  #unreadBytes = 0;
  #takenBytes = 0;
  #blocked: (() => void) | undefined;

  constructor(send: (frame: Frame) => void) {
    super({ allowHalfOpen: false });
    this.#send = send;
  }

  receive(frame: Frame): void {
    if (this.destroyed) return;
    if (typeof frame === 'number') {
      this.#unreadBytes -= frame;
      const blocked = this.#blocked;
      this.#blocked = undefined;
      if (blocked !== undefined) this.#finishWrite(blocked);
      return;
    }
    this.#takenBytes += frame?.length ?? 0;
    if (this.push(frame)) this._read();
  }

  override _read(): void {
    if (this.#takenBytes < WINDOW_BYTES / 2) return;
    this.#send(this.#takenBytes);
    this.#takenBytes = 0;
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.#unreadBytes += bytes.length;
    this.#send(bytes);
    this.#finishWrite(done);
  }

  override _final(done: () => void): void {
    this.#send(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // Grant an infinite window: further writes from the other end are discarded.
    this.#send(Number.POSITIVE_INFINITY);
    this.#send(null);
    done(error);
  }

  #finishWrite(done: () => void): void {
    if (this.#unreadBytes < WINDOW_BYTES) done();
    else this.#blocked = done;
  }
}

export function pipePair(): [Duplex, Duplex] {
  const one: Pipe = new Pipe((frame) => setImmediate(() => other.receive(frame)));
  const other: Pipe = new Pipe((frame) => setImmediate(() => one.receive(frame)));
  return [one, other];
}

/** A pipe end over a MessagePort, usually to another thread. */
export function pipeOver(port: MessagePort): Duplex {
  const pipe = new Pipe((frame) => port.postMessage(frame));
  port.on('message', (frame: Frame) => pipe.receive(frame));
  // End the stream when the port closes, because a thread that exits sends no final frames.
  port.once('close', () => {
    pipe.receive(Number.POSITIVE_INFINITY);
    pipe.receive(null);
  });
  return pipe.once('close', () => port.close());
}
