import { join } from 'node:path';
import { type Clock, delay } from '../time/index.ts';
import { END_MARK_FILE, encodeEndMark } from './end-mark.ts';
import type { LogFile, LogFs } from './fs.ts';

const INTERVAL_MS = 100;

/**
 * Advances the end mark of an open log, so that damage to its last records is not mistaken for a torn write after a crash. The mark
 * is not synced: it follows records that are durable, so any version of it is true, and the disk sees one write per writeback.
 */
export class LiveMark {
  readonly #options: { fs: LogFs; directory: string; clock: Clock; machineBoot: string };
  readonly #stopped = new AbortController();
  #file: LogFile | undefined;
  #pendingEnd: number | undefined;
  #writtenMs = Number.NEGATIVE_INFINITY;
  #writing: Promise<void> | undefined;

  constructor(options: { fs: LogFs; directory: string; clock: Clock; machineBoot: string }) {
    this.#options = options;
  }

  /** Every record below `end` is durable. */
  advance(end: number): void {
    if (this.#options.fs.openUnsynced === undefined) return;
    this.#pendingEnd = end;
    this.#writing ??= this.#write();
  }

  /** Never rejects. */
  async stop(): Promise<void> {
    // Without a reason, abort() builds a DOMException, which is slow.
    this.#stopped.abort('stopped');
    await this.#writing;
    await this.#file?.close().catch(() => {});
  }

  async #write(): Promise<void> {
    const { fs, directory, clock, machineBoot } = this.#options;
    while (this.#pendingEnd !== undefined) {
      const waitMs = this.#writtenMs + INTERVAL_MS - clock.monotonicMs();
      if (waitMs > 0) await delay(clock, waitMs, this.#stopped.signal);
      this.#writtenMs = clock.monotonicMs();
      const mark = encodeEndMark({ state: 'open', end: this.#pendingEnd, machineBoot });
      this.#pendingEnd = undefined;
      try {
        this.#file ??= await fs.openUnsynced?.(join(directory, END_MARK_FILE));
        await this.#file?.writev([mark], 0);
      } catch {
        // Ignore a failed write: a stale end mark is safe, and only detects less damage.
      }
    }
    this.#writing = undefined;
  }
}
