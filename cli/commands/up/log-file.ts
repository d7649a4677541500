import { createWriteStream, renameSync, statSync, type WriteStream } from 'node:fs';
import { type Clock, systemClock } from '../../../core/base/time/index.ts';

const BYTES_MAX = 10 * 1024 * 1024;
/** How often to retry after a write error, such as a full disk. */
const REOPEN_INTERVAL_MS = 10_000;

/**
 * A process's log file, rotated at 10 MiB with one old file kept. Output that cannot be written is dropped, so that logging never
 * crashes the parent or fills its memory.
 */
export class LogFile {
  readonly path: string;
  readonly #clock: Clock;
  /** Undefined from a failure until reopened. */
  #stream: WriteStream | undefined;
  #openedMs = 0;
  #bytes = 0;

  constructor(path: string, clock: Clock = systemClock) {
    this.path = path;
    this.#clock = clock;
    this.#open();
  }

  write(chunk: Uint8Array): void {
    if (this.#stream === undefined) {
      if (this.#clock.monotonicMs() - this.#openedMs < REOPEN_INTERVAL_MS) return;
      this.#open();
    }
    this.#bytes += chunk.byteLength;
    this.#stream?.write(chunk);
    if (this.#bytes >= BYTES_MAX) this.#rotate();
  }

  close(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return Promise.resolve();
    return new Promise((resolve) => stream.end(() => resolve()));
  }

  #open(): void {
    this.#openedMs = this.#clock.monotonicMs();
    this.#bytes = statSync(this.path, { throwIfNoEntry: false })?.size ?? 0;
    const stream = createWriteStream(this.path, { flags: 'a', mode: 0o600 });
    stream.on('error', () => {
      // Node destroys a stream after an error.
      if (this.#stream === stream) this.#stream = undefined;
    });
    this.#stream = stream;
  }

  #rotate(): void {
    this.#stream?.end();
    try {
      renameSync(this.path, `${this.path}.1`);
      this.#open();
    } catch {
      // If rotation fails, keep appending to the same file.
      this.#open();
      this.#bytes = 0;
    }
  }
}
