import { join } from 'node:path';
import { LatticeError } from '../errors/index.ts';
import type { Random } from '../random/index.ts';
import type { Clock } from '../time/index.ts';
import { CursorSet } from './cursor-set.ts';
import { encryptSegments } from './encrypt.ts';
import { certainlyDurableEnd, END_MARK_FILE, mayLackTail, readEndMark, writeEndMark } from './end-mark.ts';
import { diskError, type LogFs } from './fs.ts';
import type { Gaps } from './gaps.ts';
import { GroupCommit, type GroupCounters } from './group-commit.ts';
import { LiveMark } from './live-mark.ts';
import { repairSegments, withMirrors } from './mirror.ts';
import { nodeLogFs } from './node-fs.ts';
import { growthBytesOf } from './padding.ts';
import { ReadBatch, readSegment } from './reader.ts';
import { recover } from './recovery.ts';
import type { Appended } from './run.ts';
import { SegmentStore } from './store.ts';
import type { AppendWaiter, DurableLog, LogCursor, LogGap, LogOptions, LogRecord, RecordRun } from './types.ts';
import { Waiters } from './waiters.ts';

const MIB = 1024 * 1024;
/** Recovery reads each segment whole, so this limits its memory. */
const SEGMENT_BYTES_MAX = 256 * MIB;
const GROUP_BYTES_MAX = MIB;

export interface LogDeps {
  clock: Clock;
  /** Default: the real disk. */
  fs?: LogFs;
  /** The source of a new log's frame marker. Default: system entropy. */
  random?: Random;
}

/**
 * Opens and recovers the log, listing any losses in `gaps`. Rejects with DATA_LOCKED if another process has it open, or DISK_FULL
 * or DISK_FAILED if the folder is unusable. A wrong or missing key is rejected before any change.
 */
export async function openLog(options: LogOptions, deps: LogDeps): Promise<SegmentedLog> {
  const { fs = nodeLogFs, clock, random } = deps;
  const { directory } = options;
  try {
    const key = fs.keyFor?.(directory);
    await fs.makeDirectory(directory);
    const unlock = await fs.lock(directory);
    try {
      if (key !== undefined) await encryptSegments(fs, directory, key);
      if (options.isMirrored) for (const path of await repairSegments(fs, directory)) options.onRepaired?.(path);
      const segmentFs = options.isMirrored ? withMirrors(fs) : fs;
      const mark = await readEndMark(fs, directory);
      const machineBoot = await fs.machineBoot();
      const onDiskTo = certainlyDurableEnd(mark, machineBoot);
      const recovered = await recover(segmentFs, directory, random, onDiskTo, options, key);
      if (recovered.segments.length === 0) recovered.end = options.startPosition ?? 0;
      const first = recovered.segments[0]?.base ?? 0;
      const cursors = await CursorSet.open({ fs, directory, clock }, first, recovered.gaps);
      // A cursor or end mark beyond the recovered end proves that records were lost. Continue after them, or readers would skip
      // new records.
      const end = Math.max(recovered.end, mark?.end ?? 0, cursors.highestPosition() ?? 0);
      const isNew = recovered.segments.length === 0 && mark === undefined && end === 0;
      const isTailCut =
        !isNew && (recovered.isTailCut || end > recovered.end || mayLackTail(mark, recovered.end, machineBoot));
      recovered.gaps.add({ fromPosition: recovered.end, toPosition: end - 1, cause: 'damaged' });
      const bytesMax = options.bytesMax ?? 1024 * MIB;
      const segmentBytes = Math.min(options.segmentBytes ?? 16 * MIB, bytesMax / 2, SEGMENT_BYTES_MAX);
      const atBound = options.atBound ?? 'reject';
      const growthBytes = growthBytesOf(segmentBytes, (options.groupDelayMs ?? 0) > 0);
      const where = { fs: segmentFs, directory, segmentBytes, bytesMax, atBound, growthBytes, key };
      const store = new SegmentStore(where, recovered, end, cursors);
      // Write the mark only if the records before it are durable.
      const { isDurable } = recovered;
      if (isDurable) await markOpen(fs, directory, { end, machineBoot });
      const liveMark = isDurable ? new LiveMark({ fs, directory, clock, machineBoot }) : undefined;
      const close = async (): Promise<void> => {
        await liveMark?.stop();
        // Record the clean close, ignoring errors: without it, the next open merely assumes that the log's tail may be lost.
        const closed = { state: 'closed', end: store.end, machineBoot } as const;
        if (isDurable) await writeEndMark(fs, directory, closed).catch(() => {});
        await unlock();
      };
      const found = { gaps: recovered.gaps, isTailCut, isDurable, liveMark };
      return new SegmentedLog(options, clock, store, cursors, found, close);
    } catch (error) {
      await unlock().catch(() => {});
      throw error;
    }
  } catch (error) {
    throw diskError(error, `Opening the log in ${directory}`);
  }
}

/** Best effort: a full disk must not prevent opening the log. */
async function markOpen(fs: LogFs, directory: string, at: { end: number; machineBoot: string }): Promise<void> {
  try {
    await writeEndMark(fs, directory, { state: 'open', ...at });
  } catch {
    // Delete the old mark, because a stale clean-close mark would hide a later loss.
    await fs.unlink(join(directory, END_MARK_FILE)).catch(() => {});
  }
}

export class SegmentedLog implements DurableLog {
  readonly isTailCut: boolean;
  /** False if the recovered records could not be synced at opening, so a power cut may still lose them. */
  readonly isDurable: boolean;
  readonly #store: SegmentStore;
  readonly #cursors: CursorSet;
  readonly #gaps: Gaps;
  readonly #groups: GroupCommit;
  readonly #waiters = new Waiters();
  readonly #recordBytesMax: number;
  readonly #release: () => Promise<void>;
  #closing: Promise<void> | undefined;

  /** Use openLog. */
  constructor(
    options: LogOptions,
    clock: Clock,
    store: SegmentStore,
    cursors: CursorSet,
    found: { gaps: Gaps; isTailCut: boolean; isDurable: boolean; liveMark: LiveMark | undefined },
    release: () => Promise<void>,
  ) {
    this.#store = store;
    this.#cursors = cursors;
    this.#gaps = found.gaps;
    this.isTailCut = found.isTailCut;
    this.isDurable = found.isDurable;
    this.#release = release;
    this.#recordBytesMax = options.recordBytesMax ?? MIB;
    const { groupDelayMs = 0, groupDelayBytesMax = GROUP_BYTES_MAX, pendingBytesMax = 32 * MIB } = options;
    const { adaptiveGroupDelay = false } = options;
    const commit = async (records: Appended[], bytes: number): Promise<number> => {
      const startMs = clock.monotonicMs();
      const first = await store.commit(records, bytes);
      found.liveMark?.advance(store.end);
      this.#waiters.wake(store.end);
      const group = { records: store.end - first, bytes, tookMs: clock.monotonicMs() - startMs };
      // Deferred, so that a listener's exception cannot make a durable group look failed.
      if (options.onGroup !== undefined) queueMicrotask(() => options.onGroup?.(group));
      return first;
    };
    const sink = { room: (frameBytes: number) => store.room(frameBytes), commit };
    const bounds = {
      groupBytesMax: GROUP_BYTES_MAX,
      groupDelayMs,
      groupDelayBytesMax,
      pendingBytesMax,
      adaptiveGroupDelay,
      frameOverhead: store.frameOverhead,
    };
    this.#groups = new GroupCommit(sink, bounds, clock);
    cursors.watch(() => store.end);
  }

  get firstPosition(): number {
    return this.#store.firstPosition;
  }

  get nextPosition(): number {
    return this.#store.end + this.#groups.pendingRecords;
  }

  get durablePosition(): number {
    return this.#store.end;
  }

  get bytes(): number {
    return this.#store.bytes;
  }

  get gaps(): readonly LogGap[] {
    return this.#gaps.list;
  }

  /** Unsynced bytes. Callers should apply backpressure well below pendingBytesMax. */
  get pendingBytes(): number {
    return this.#groups.pendingBytes;
  }

  get counters(): Readonly<GroupCounters> {
    return this.#groups.counters;
  }

  append(record: Uint8Array): Promise<number> {
    return new Promise((durable, refused) => this.appendFor({ durable, refused }, record));
  }

  appendFor(waiter: AppendWaiter, record: Uint8Array): void {
    if (this.#closing !== undefined) waiter.refused(closedError());
    else if (record.length > this.#recordBytesMax) {
      const detail = `The record is ${record.length} bytes; the limit is ${this.#recordBytesMax}.`;
      waiter.refused(new LatticeError('LOG_RECORD_TOO_LARGE', detail));
    } else this.#groups.append(record, waiter);
  }

  appendRuns(runs: readonly RecordRun[]): Promise<number> {
    if (this.#closing !== undefined) return Promise.reject(closedError());
    return new Promise((durable, refused) => this.#groups.append(runs, { durable, refused }));
  }

  async read(fromPosition: number, bytesMax: number): Promise<LogRecord[]> {
    this.#assertOpen();
    const batch = new ReadBatch(bytesMax);
    let position = fromPosition;
    for (;;) {
      const segment = this.#store.segmentFor(position);
      if (segment === undefined) return batch.records;
      try {
        const next = await segment.use((file) => readSegment(segment, file, position, batch, this.#gaps));
        if (next === undefined) return batch.records;
        position = next;
      } catch (error) {
        if (!segment.isDropped) throw diskError(error, `Reading ${segment.path}`);
      }
    }
  }

  async waitBeyond(position: number, signal?: AbortSignal): Promise<void> {
    this.#assertOpen();
    if (this.durablePosition > position) return;
    await this.#waiters.wait(position, signal);
  }

  async cursor(name: string, newAt: 'oldest' | 'next' = 'oldest'): Promise<LogCursor> {
    this.#assertOpen();
    const startPosition = newAt === 'oldest' ? this.firstPosition : this.durablePosition;
    return this.#cursors.cursor(name, startPosition, () => this.firstPosition);
  }

  cursorNames(): string[] {
    return this.#cursors.names();
  }

  async removeCursor(name: string): Promise<void> {
    this.#assertOpen();
    await this.#cursors.remove(name);
  }

  segmentEnd(position: number): number {
    return this.#store.segmentFor(position)?.end ?? this.durablePosition;
  }

  async trim(belowPosition: number): Promise<void> {
    this.#assertOpen();
    await this.#store.dropBelow(Math.min(belowPosition, this.#cursors.lowestPosition() ?? belowPosition));
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#groups.drain();
    this.#waiters.wakeAll();
    try {
      await this.#cursors.close();
    } finally {
      await this.#store.close().finally(() => this.#release());
    }
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw closedError();
  }
}

function closedError(): LatticeError {
  return new LatticeError('LOG_CLOSED', 'The log is closed.');
}
