import { release } from '../../../core/base/bytes/index.ts';
import type { Clock, Timer } from '../../../core/base/time/index.ts';
import { type DurableLog, type RecordRun, runBytes, Waiters } from '../../../core/base/wal/index.ts';
import { type Block, RecentRecords } from './recent.ts';

export interface RecordBufferOptions {
  /** The underlying log. Only this buffer may append to it. */
  log: DurableLog;
  clock: Clock;
  /** How long a lazy append (one that is readable before it is on disk) may stay unsynced. Default 0. */
  syncMs?: number;
  /** A shorter wait, which applies once this many bytes are unsynced. */
  busy?: { bytes: number; syncMs: number };
  /** Maximum bytes that one sync writes. Once this much is unsynced, every append waits for the disk. Default 4 MiB. */
  groupBytesMax?: number | undefined;
  onWriteFailed?: () => void;
  /** Called with each sync, for other state that is synced at the same pace. Never rejects. */
  onSync?: () => Promise<void>;
}

interface Unsynced {
  run: RecordRun;
  /** Assigns the records their buffer position and makes them readable; undefined once that is done. */
  place: (() => void) | undefined;
  error?: unknown;
}

/** A sync starts when this fraction of `groupBytesMax` is unsynced, which leaves room for appends during the sync. */
const SYNC_SHARE = 0.25;

/**
 * The gateway's buffer: a write-behind cache over its log.
 *
 *    log.firstPosition ... log.durablePosition ... end
 *
 * A lazy append gets its position at once, so outputs can read it before it is on disk. After a failed write the records stay
 * queued in order. A crash loses them and reuses their positions, so external state that depends on them, such as a broker's
 * cursor, must wait for `sync`.
 */
export class RecordBuffer {
  readonly log: DurableLog;
  readonly recent = new RecentRecords();
  readonly groupBytesMax: number;
  /** The error of the last sync, if it left records unwritten. */
  fault: unknown;
  /** While this error is set, every append rejects with it. */
  refusal: unknown;
  readonly #options: RecordBufferOptions;
  readonly #waiters = new Waiters();
  /** Records that await a sync. Those that already have a buffer position come first. */
  #queue: Unsynced[] = [];
  #queuedBytes = 0;
  #end: number;
  #timer: Timer | undefined;
  #busyTimer: Timer | undefined;
  #lastWrite: Promise<void> = Promise.resolve();
  #nextWrite: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: RecordBufferOptions) {
    this.#options = options;
    this.log = options.log;
    this.groupBytesMax = options.groupBytesMax ?? 4 * 1024 * 1024;
    this.#end = options.log.durablePosition;
  }

  /** Every record below this position can be read, from memory or from disk. */
  get end(): number {
    return this.#end;
  }

  /** Resolves when `end` is above the position, or when the signal aborts. */
  async waitBeyond(position: number, signal?: AbortSignal): Promise<void> {
    if (this.#end <= position) await this.#waiters.wait(position, signal);
  }

  /** Resolves with the record's position once it is durable. Rejects with the underlying log's error. */
  async append(record: Uint8Array): Promise<number> {
    const run = { bytes: Buffer.from(record), offsets: Uint32Array.of(0, record.length) };
    let position = 0;
    await this.#add(run, false, (at) => {
      position = at;
    });
    return position;
  }

  /**
   * Appends a block, and calls `onPlaced` synchronously when it becomes readable: at once if `isLazy` and the disk keeps up,
   * otherwise once it is durable. Rejects with the log's error; then none of the block is in the buffer.
   */
  appendBlock(block: Block, isLazy: boolean, onPlaced: (position: number) => void): Promise<void> {
    // Queues a copy, which the buffer owns and can therefore free explicitly after the sync. Holding the block's own bytes for seconds
    // would leave them in memory until a full garbage collection.
    return this.#add(copyOf(block.run), isLazy, (position) => {
      this.recent.note(position, block);
      onPlaced(position);
    });
  }

  /** Schedules a sync within `syncMs`, or within the shorter `busy.syncMs` if `isUrgent` is set or `busy.bytes` are unsynced. */
  syncSoon(isUrgent = false): void {
    if (this.#isClosed) return;
    const { clock, syncMs = 0, busy } = this.#options;
    this.#timer ??= clock.setTimer(syncMs, () => void this.sync());
    if (busy && (isUrgent || this.#queuedBytes >= busy.bytes))
      this.#busyTimer ??= clock.setTimer(busy.syncMs, () => void this.sync());
  }

  /** Writes all that was appended so far. A failure shows in `fault`, and is retried. */
  async sync(): Promise<void> {
    this.#timer?.cancel();
    this.#busyTimer?.cancel();
    this.#timer = this.#busyTimer = undefined;
    this.#nextWrite ??= this.#lastWrite.then(() => this.#write());
    this.#lastWrite = this.#nextWrite.catch(() => {});
    await Promise.all([this.#nextWrite, this.#options.onSync?.()]);
  }

  /** Runs a final sync. The underlying log stays open. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.sync();
  }

  async #add(run: RecordRun, isLazy: boolean, onPlaced: (position: number) => void): Promise<void> {
    if (this.refusal !== undefined) throw this.refusal;
    const place = (): void => {
      const position = this.#end;
      unsynced.place = undefined;
      this.#end += run.offsets.length - 1;
      this.#waiters.wake(this.#end);
      try {
        onPlaced(position);
      } catch (error) {
        // Rethrows outside the append's promise: the records are in the buffer, so the append must not appear to have failed.
        queueMicrotask(() => {
          throw error;
        });
      }
    };
    const unsynced: Unsynced = { run, place };
    const isKeepingUp = this.fault === undefined && this.#queuedBytes < this.groupBytesMax;
    const isPlaced = isLazy && isKeepingUp && this.#queue.at(-1)?.place === undefined;
    this.#queue.push(unsynced);
    this.#queuedBytes += runBytes(run);
    if (isPlaced) {
      if (this.#queuedBytes >= SYNC_SHARE * this.groupBytesMax) void this.sync();
      else this.syncSoon();
      place();
      return;
    }
    await this.sync();
    if (unsynced.place !== undefined) throw unsynced.error;
  }

  async #write(): Promise<void> {
    this.#nextWrite = undefined;
    for (let left = this.#queue.length; left > 0;) {
      let bytes = 0;
      const group = this.#queue.filter(({ run }, at) => {
        bytes += runBytes(run);
        return at === 0 || bytes <= this.groupBytesMax;
      });
      try {
        await this.log.appendRuns(group.map(({ run }) => run));
      } catch (error) {
        this.#refuse(error);
        return;
      }
      this.fault = undefined;
      this.#keep(this.#queue.slice(group.length));
      left -= group.length;
      for (const { run, place } of group) {
        release(run.bytes);
        place?.();
      }
    }
  }

  #refuse(error: unknown): void {
    this.#options.onWriteFailed?.();
    for (const unsynced of this.#queue) unsynced.error = error;
    this.#keep(this.#queue.filter(({ place }) => place === undefined));
    if (this.#queue.length === 0) return;
    this.fault = error;
    this.syncSoon();
  }

  #keep(queue: Unsynced[]): void {
    this.#queue = queue;
    this.#queuedBytes = queue.reduce((sum, { run }) => sum + runBytes(run), 0);
  }
}

function copyOf({ bytes, offsets }: RecordRun): RecordRun {
  const start = offsets[0] as number;
  const copy = Buffer.allocUnsafeSlow((offsets.at(-1) as number) - start);
  copy.set(bytes.subarray(start, start + copy.length));
  return { bytes: copy, offsets: start === 0 ? offsets : offsets.map((at) => at - start) };
}
