import { Duplex } from 'node:stream';
import type { MessagePort } from 'node:worker_threads';

/** A writer blocks when this much is unread. */
const WINDOW_BYTES = 256 * 1024;

/** One end of a connection between threads, with as much of `net.Socket` as HTTP needs. */
export class PortSocket extends Duplex {
  readonly remoteAddress = '127.0.0.1';
  readonly #port: MessagePort;
  #sentBytes = 0;
  #receivedBytes = 0;
  #resumeWriter: (() => void) | undefined;

  constructor(port: MessagePort) {
    super({ allowHalfOpen: false });
    this.#port = port;
    port.on('close', () => {
      this.push(null);
      this.#openWindow();
    });
    port.on('message', (message: Uint8Array | 'read') => {
      if (message === 'read') return this.#openWindow();
      this.#receivedBytes += message.length;
      if (this.push(message)) this._read();
    });
  }

  override _read(): void {
    if (this.#receivedBytes < WINDOW_BYTES) return;
    this.#receivedBytes = 0;
    this.#port.postMessage('read');
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    // Copy to a new buffer: posting a pooled one would copy the whole pool.
    const bytes = new Uint8Array(chunks.reduce((sum, { chunk }) => sum + chunk.length, 0));
    let at = 0;
    for (const { chunk } of chunks) {
      bytes.set(chunk, at);
      at += chunk.length;
    }
    this.#sentBytes += at;
    this.#port.postMessage(bytes, [bytes.buffer]);
    if (this.#sentBytes < WINDOW_BYTES) done();
    else this.#resumeWriter = done;
  }

  override _final(done: () => void): void {
    this.#port.close();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#port.close();
    done(error);
  }

  ref(): void {
    this.#port.ref();
  }

  unref(): void {
    this.#port.unref();
  }

  /** These are no-ops: the other thread cannot vanish unnoticed, so timeouts and keep-alives are not needed. */
  setTimeout(): void {}
  setKeepAlive(): void {}
  setNoDelay(): void {}

  #openWindow(): void {
    const resume = this.#resumeWriter;
    this.#sentBytes = 0;
    this.#resumeWriter = undefined;
    resume?.();
  }
}
