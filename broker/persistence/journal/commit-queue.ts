import type { Clock } from '../../../core/base/time/index.ts';
import type { DurableLog } from '../../../core/base/wal/index.ts';

interface Entry {
  state: 'pending' | 'committed' | 'failed';
  position: number;
  error: unknown;
  bytes: number;
  sinceMs: number;
  onCommitted: (position: number) => void;
  onFailed: (error: unknown) => void;
}

/** Applies changes in journal order, each after its sync. Callbacks without a record can be queued too, to keep their order. */
export class CommitQueue {
  readonly #log: DurableLog;
  readonly #clock: Clock;
  readonly #entries: Entry[] = [];
  #head = 0;
  #bytes = 0;
  #idle: (() => void)[] = [];
  #until = Number.POSITIVE_INFINITY;
  /** Called when a record has been synced, whether or not it could take effect. */
  onSynced: () => void = () => {};
  /** Reports each record's time from append to sync. */
  onCommit: (tookMs: number) => void = () => {};

  constructor(log: DurableLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Bytes that have not taken effect. */
  get pendingBytes(): number {
    return this.#bytes;
  }

  get isIdle(): boolean {
    return this.#head === this.#entries.length;
  }

  append(record: Buffer, onCommitted: (position: number) => void, onFailed: (error: unknown) => void): void {
    const entry: Entry = {
      state: 'pending',
      position: -1,
      error: undefined,
      bytes: record.length,
      sinceMs: this.#clock.monotonicMs(),
      onCommitted,
      onFailed,
    };
    this.#entries.push(entry);
    this.#bytes += record.length;
    this.#log.append(record).then(
      (position) => {
        entry.state = 'committed';
        entry.position = position;
        this.#drain();
        this.onSynced();
      },
      (error: unknown) => {
        entry.state = 'failed';
        entry.error = error;
        this.#drain();
      },
    );
  }

  /** Calls back once all earlier appends have taken effect; synchronously if none is pending. */
  after(callback: () => void): void {
    if (this.isIdle) {
      callback();
      return;
    }
    const entry: Entry = {
      state: 'committed',
      position: -1,
      error: undefined,
      bytes: 0,
      sinceMs: 0,
      onCommitted: callback,
      onFailed: callback,
    };
    this.#entries.push(entry);
  }

  /** Holds back the records from this position on, even once they are synced, until a later call. */
  release(until: number): void {
    this.#until = until;
    this.#drain();
  }

  async idle(): Promise<void> {
    while (!this.isIdle) await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  #drain(): void {
    for (let entry = this.#entries[this.#head]; entry !== undefined; entry = this.#entries[this.#head]) {
      if (entry.state === 'pending' || entry.position >= this.#until) break;
      this.#head += 1;
      this.#bytes -= entry.bytes;
      if (entry.state === 'failed') {
        entry.onFailed(entry.error);
        continue;
      }
      if (entry.bytes > 0) this.onCommit(this.#clock.monotonicMs() - entry.sinceMs);
      entry.onCommitted(entry.position);
    }
    if (this.isIdle) {
      this.#entries.length = 0;
      this.#head = 0;
      const idle = this.#idle;
      this.#idle = [];
      for (const resolve of idle) resolve();
    } else if (this.#head > 1_024) {
      this.#entries.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
