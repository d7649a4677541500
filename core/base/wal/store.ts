import { LatticeError } from '../errors/index.ts';
import type { EncryptionKey } from '../files/index.ts';
import { serial } from '../structures/index.ts';
import { encodeFrame, FRAME_HEADER_BYTES, frameOverheadOf, SEGMENT_HEADER_BYTES } from './frame.ts';
import { diskError, isDiskFull, type LogFile, type LogFs } from './fs.ts';
import type { GroupSink } from './group-commit.ts';
import { paddingAfter } from './padding.ts';
import type { Recovered } from './recovery.ts';
import { type Appended, encodeRun, recordsIn } from './run.ts';
import { Segment } from './segment.ts';

const BUFFER_BYTES_MIN = 64 * 1024;

export interface StoreOptions {
  fs: LogFs;
  directory: string;
  segmentBytes: number;
  bytesMax: number;
  atBound: 'reject' | 'drop-oldest';
  /** The step by which segment files are extended with zeros; see padding.ts. */
  growthBytes: number;
  key: EncryptionKey | undefined;
}

/** The segment store's view of the cursors. */
export interface Readers {
  /** Undefined if there are no readers. */
  lowestPosition(): number | undefined;
  /**
   * Durably advances every reader past a segment before it is deleted. At the size limit, unread records (all, if there are no
   * readers) are recorded as dropped.
   */
  beforeDrop(fromPosition: number, toPosition: number, isAtBound: boolean): Promise<void>;
}

/** Appends groups to the last segment, and creates and deletes segments. */
export class SegmentStore implements GroupSink {
  readonly #options: StoreOptions;
  readonly #readers: Readers;
  readonly #marker: number;
  readonly #foreign: Set<number>;
  readonly #segments: Segment[];
  #active: Segment | undefined;
  #file: LogFile | undefined;
  #end: number;
  #buffer = Buffer.alloc(0);
  /** The active file's length, including padding. */
  #fileBytes = 0;
  readonly #dropping = serial();

  /** `end` is the next position: the recovered end, or higher if records were lost. */
  constructor(options: StoreOptions, recovered: Recovered, end: number, readers: Readers) {
    this.#options = options;
    this.#readers = readers;
    this.#marker = recovered.marker;
    this.#foreign = recovered.foreign;
    this.#segments = recovered.segments;
    this.#end = end;
    this.#active = recovered.end === end ? recovered.active : undefined;
  }

  get firstPosition(): number {
    return this.#segments[0]?.base ?? this.#end;
  }

  /** The position after the last durable record. */
  get end(): number {
    return this.#end;
  }

  get frameOverhead(): number {
    return frameOverheadOf(this.#options.key);
  }

  get bytes(): number {
    let bytes = 0;
    for (const segment of this.#segments) bytes += segment.bytes;
    return bytes;
  }

  /** The segment that holds the position, or else the next one. */
  segmentFor(position: number): Segment | undefined {
    let low = 0;
    let high = this.#segments.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#segments[middle]!.base <= position) low = middle + 1;
      else high = middle;
    }
    const holding = this.#segments[low - 1];
    return holding !== undefined && position < holding.end ? holding : this.#segments[low];
  }

  async room(frameBytes: number): Promise<number> {
    const { bytesMax, segmentBytes } = this.#options;
    while (this.bytes + frameBytes + SEGMENT_HEADER_BYTES > bytesMax) await this.#makeRoom(frameBytes);
    const active = this.#active;
    const isFilled = active !== undefined && active.end > active.base && active.bytes + frameBytes > segmentBytes;
    if (active === undefined || isFilled) await this.#begin();
    else this.#file ??= await active.hold();
    return Math.min(segmentBytes - this.#active!.bytes, bytesMax - this.bytes);
  }

  async commit(records: Appended[], bytes: number): Promise<number> {
    const active = this.#active!;
    const file = this.#file!;
    const first = this.#end;
    const offset = active.bytes;
    const frames = this.#encode(records, bytes, first, offset);
    try {
      const written = await this.#write(file, frames, offset, bytes);
      this.#fileBytes = Math.max(this.#fileBytes, offset + written);
    } catch (error) {
      // If the disk is full, truncate the failed write. Otherwise abandon the file, since with O_DSYNC the error may be a failed
      // fsync.
      if (isDiskFull(error)) await this.#undo(active, file);
      else await this.#abandon(active, file);
      throw diskError(error, `Writing ${active.path}`);
    }
    try {
      await file.datasync();
    } catch (error) {
      /*
       * After a failed fdatasync, Linux marks the pages clean although they are not on disk, and the next fdatasync succeeds. So
       * abandon this file and reuse the positions in a new one (Rebello et al., "Can Applications Recover from fsync Failures?",
       * ATC 2020).
       */
      await this.#abandon(active, file);
      throw diskError(error, `Syncing ${active.path}`);
    }
    const view = new DataView(frames.buffer, frames.byteOffset, bytes);
    for (let at = 0; at < bytes;) {
      const length = FRAME_HEADER_BYTES + view.getUint32(at + 8, true);
      active.note(this.#end++, offset + at, length);
      at += length;
    }
    return first;
  }

  /** Resolves with the bytes written. */
  async #write(file: LogFile, frames: Buffer, offset: number, bytes: number): Promise<number> {
    try {
      await file.writev([frames], offset);
      return frames.length;
    } catch (error) {
      // On a nearly full disk, retry with minimal padding.
      const least = frames.subarray(0, bytes + paddingAfter(offset + bytes));
      if (!isDiskFull(error) || least.length >= frames.length) throw error;
      await file.truncate(offset);
      await file.writev([least], offset);
      return least.length;
    }
  }

  /** Drops whole segments that lie below the position. */
  async dropBelow(position: number): Promise<void> {
    while ((this.#segments[1]?.base ?? Number.POSITIVE_INFINITY) <= position) await this.#dropFirst(false);
  }

  async close(): Promise<void> {
    await this.#dropping.idle();
    if (this.#file !== undefined) await this.#active?.release();
    this.#file = undefined;
    this.#active = undefined;
  }

  /** Drops the oldest segment if `atBound` allows it. Rejects with LOG_FULL. */
  async #makeRoom(frameBytes: number): Promise<void> {
    const [oldest, second] = this.#segments;
    const end = second?.base ?? this.#end;
    const isRead = (this.#readers.lowestPosition() ?? 0) >= end;
    const isEmpty = oldest === undefined || (second === undefined && oldest.end === oldest.base);
    if (isEmpty || (!isRead && this.#options.atBound === 'reject')) {
      throw new LatticeError(
        'LOG_FULL',
        `Appending ${frameBytes} bytes would exceed the limit of ${this.#options.bytesMax}.`,
      );
    }
    // Before deleting the only segment, create its successor, because the last segment's file records the log's next position.
    if (second === undefined) await this.#begin();
    await this.#dropFirst(true);
  }

  async #begin(): Promise<void> {
    const { fs, directory } = this.#options;
    try {
      if (this.#foreign.has(this.#end)) {
        const { path } = new Segment(fs, directory, this.#end, this.#marker);
        await fs.rename(path, `${path}.set-aside`);
        this.#foreign.delete(this.#end);
      }
      const created = await Segment.create(fs, directory, this.#end, this.#marker, this.#options.key);
      const file = await created.hold();
      if (this.#file !== undefined) await this.#active?.release();
      // Replace an empty segment with the same base, whose file was just reused.
      if (this.#segments.at(-1)?.base === created.base) this.#segments.pop();
      this.#segments.push(created);
      this.#active = created;
      this.#file = file;
      this.#fileBytes = created.bytes;
    } catch (error) {
      throw diskError(error, `Creating a segment in ${directory}`);
    }
  }

  /** Truncates a failed write and syncs, so that rejected records cannot reappear after a crash. */
  async #undo(active: Segment, file: LogFile): Promise<void> {
    this.#fileBytes = active.bytes;
    try {
      await file.truncate(active.bytes);
      await file.datasync();
    } catch {
      await this.#abandon(active, file);
    }
  }

  async #abandon(active: Segment, file: LogFile): Promise<void> {
    this.#active = undefined;
    this.#file = undefined;
    // Best effort: recovery prefers the next segment's positions anyway.
    await file.truncate(active.bytes).catch(() => {});
    await active.release().catch(() => {});
  }

  /** Deletes the oldest segment. Deletions run one at a time, in order, so that a crash leaves no hole in the log. */
  #dropFirst(isAtBound: boolean): Promise<void> {
    const [chosen] = this.#segments;
    return this.#dropping(async () => {
      const [segment, next] = this.#segments;
      // A concurrent caller may have dropped the chosen segment, and the next one may still be needed.
      if (segment === undefined || segment !== chosen || next === undefined) return;
      await this.#readers.beforeDrop(segment.base, next.base, isAtBound);
      this.#segments.shift();
      segment.isDropped = true;
      try {
        await this.#options.fs.unlink(segment.path);
        await this.#options.fs.syncDirectory(this.#options.directory);
      } catch (error) {
        // Put the segment back in the list; otherwise later ones would be deleted first, and the next open would find a hole.
        segment.isDropped = false;
        this.#segments.unshift(segment);
        throw diskError(error, `Deleting ${segment.path}`);
      }
    });
  }

  /** Encodes the frames, with padding if they extend the file. */
  #encode(records: Appended[], bytes: number, first: number, fileOffset: number): Buffer {
    const end = fileOffset + bytes;
    const length = end <= this.#fileBytes ? bytes : bytes + paddingAfter(end, this.#options.growthBytes);
    if (this.#buffer.length < length) this.#buffer = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES_MIN, length));
    const { marker, key } = this.#active!;
    let offset = 0;
    let position = first;
    for (const record of records) {
      if (record instanceof Uint8Array) {
        offset = encodeFrame(this.#buffer, offset, marker, position++, record, key);
        continue;
      }
      for (const run of record) {
        offset = encodeRun(this.#buffer, offset, marker, position, run, key);
        position += recordsIn([run]);
      }
    }
    return this.#buffer.fill(0, offset, length).subarray(0, length);
  }
}
