import type { AppendWaiter, DurableLog, LogCursor, LogRecord, RecordRun } from '../../core/base/wal/index.ts';
import { appendEach } from './append-each.ts';

/** An in-memory DurableLog whose syncs can be delayed or made to fail. */
export class MemoryLog implements DurableLog {
  readonly firstPosition = 0;
  readonly gaps = [];
  readonly isTailCut = false;
  #records: Uint8Array[] = [];
  #durable = 0;
  #held: { settle: () => void; fail: (error: unknown) => void }[] = [];
  #waiters = new Set<() => void>();
  isHeld = false;
  failure: unknown;

  get nextPosition(): number {
    return this.#records.length;
  }

  get durablePosition(): number {
    return this.#durable;
  }

  get bytes(): number {
    return this.#records.reduce((total, record) => total + record.byteLength, 0);
  }

  appendRuns(runs: readonly RecordRun[]): Promise<number> {
    return appendEach(this, runs);
  }

  appendFor(waiter: AppendWaiter, record: Uint8Array): void {
    this.append(record).then(
      (position) => waiter.durable(position),
      (error: unknown) => waiter.refused(error),
    );
  }

  append(record: Uint8Array): Promise<number> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        const position = this.#records.push(Buffer.from(record)) - 1;
        this.#durable = this.#records.length;
        resolve(position);
        for (const wake of [...this.#waiters]) wake();
      };
      if (this.isHeld) this.#held.push({ settle, fail: reject });
      else settle();
    });
  }

  /** Completes all held appends. */
  release(): void {
    this.isHeld = false;
    for (const { settle } of this.#held.splice(0)) settle();
  }

  /** Fails all held appends. */
  fail(error: unknown): void {
    for (const { fail } of this.#held.splice(0)) fail(error);
  }

  async read(fromPosition: number, bytesMax: number): Promise<LogRecord[]> {
    const records: LogRecord[] = [];
    let bytes = 0;
    for (let position = fromPosition; position < this.#durable; position++) {
      const payload = this.#records[position] as Uint8Array;
      bytes += payload.byteLength;
      if (records.length > 0 && bytes > bytesMax) break;
      records.push({ position, payload });
    }
    return records;
  }

  waitBeyond(position: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        if (this.#durable <= position && !signal?.aborted) return;
        this.#waiters.delete(wake);
        resolve();
      };
      this.#waiters.add(wake);
      signal?.addEventListener('abort', wake, { once: true });
      wake();
    });
  }

  cursor(): Promise<LogCursor> {
    throw new Error('MemoryLog has no cursors');
  }

  cursorNames(): string[] {
    return [];
  }

  segmentEnd(): number {
    return this.#durable;
  }

  async removeCursor(): Promise<void> {}
  async trim(): Promise<void> {}
  async close(): Promise<void> {}
}
