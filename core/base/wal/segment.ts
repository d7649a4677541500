import { join } from 'node:path';
import type { EncryptionKey } from '../files/index.ts';
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES } from './frame.ts';
import type { LogFile, LogFs } from './fs.ts';

/** The spacing of the sparse in-memory index, which limits how far a read must scan. */
const INDEX_STRIDE_BYTES = 32 * 1024;
const SEGMENT_NAME = /^\d{20}\.log$/;

export function segmentName(base: number): string {
  return `${String(base).padStart(20, '0')}.log`;
}

/** The first position in a segment's file name; undefined for other names. */
export function baseOfName(name: string): number | undefined {
  if (!SEGMENT_NAME.test(name)) return undefined;
  const base = Number(name.slice(0, 20));
  return Number.isSafeInteger(base) ? base : undefined;
}

export interface FramePlace {
  position: number;
  offset: number;
}

/** One segment file and the index of its durable records. */
export class Segment {
  readonly base: number;
  readonly path: string;
  readonly marker: number;
  readonly key: EncryptionKey | undefined;
  /** The position after the last durable record. */
  end: number;
  /** Durable bytes, including the header. Anything beyond is ignored. */
  bytes = SEGMENT_HEADER_BYTES;
  /** Lets a concurrent reader detect that the segment was deleted. */
  isDropped = false;
  readonly #fs: LogFs;
  readonly #indexPositions: number[] = [];
  readonly #indexOffsets: number[] = [];
  /** Maps the offset of damage to the next valid frame. */
  readonly #skips = new Map<number, FramePlace>();
  #readEnd: FramePlace | undefined;
  #file: Promise<LogFile> | undefined;
  #users = 0;

  constructor(fs: LogFs, directory: string, base: number, marker: number, key?: EncryptionKey) {
    this.#fs = fs;
    this.base = base;
    this.end = base;
    this.marker = marker;
    this.key = key;
    this.path = join(directory, segmentName(base));
  }

  /** Creates the file durably. An existing file is truncated, so callers must ensure that it has no durable records. */
  static async create(
    fs: LogFs,
    directory: string,
    base: number,
    marker: number,
    key?: EncryptionKey,
  ): Promise<Segment> {
    const segment = new Segment(fs, directory, base, marker, key);
    const file = await fs.open(segment.path, 'create');
    try {
      await file.truncate(0);
      await file.writev([encodeSegmentHeader(base, marker, key)], 0);
      await file.datasync();
      await fs.syncDirectory(directory);
    } finally {
      await file.close();
    }
    return segment;
  }

  /** Registers a durable frame. After damage, it need not follow the previous one directly. */
  note(position: number, offset: number, bytes: number): void {
    const last = this.#indexOffsets.at(-1);
    if (last === undefined || offset - last >= INDEX_STRIDE_BYTES || position !== this.end) {
      this.#indexPositions.push(position);
      this.#indexOffsets.push(offset);
    }
    this.end = position + 1;
    this.bytes = offset + bytes;
  }

  /** A frame at or before the position, to start reading from. Undefined if the segment is empty. */
  placeNear(position: number): FramePlace | undefined {
    let low = 0;
    let high = this.#indexPositions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#indexPositions[middle]! <= position) low = middle + 1;
      else high = middle;
    }
    const index = Math.max(0, low - 1);
    const indexed = this.#indexPositions[index];
    if (indexed === undefined) return undefined;
    const readEnd = this.#readEnd;
    if (readEnd !== undefined && readEnd.position <= position && readEnd.position > indexed) return readEnd;
    return { position: indexed, offset: this.#indexOffsets[index]! };
  }

  /** Remembers where a read ended, so that a sequential reader need not scan. */
  noteReadEnd(place: FramePlace): void {
    this.#readEnd = place;
  }

  /** Records damage at the offset, and the next valid frame or the segment's end. */
  skip(fromOffset: number, to: FramePlace): void {
    this.#skips.set(fromOffset, to);
  }

  skipAt(offset: number): FramePlace | undefined {
    return this.#skips.get(offset);
  }

  /** The file is reference-counted; the log holds a reference to the active segment. */
  async use<T>(work: (file: LogFile) => Promise<T>): Promise<T> {
    const file = await this.hold();
    try {
      return await work(file);
    } finally {
      await this.release();
    }
  }

  async hold(): Promise<LogFile> {
    this.#users++;
    const opening = this.#file ?? this.#fs.open(this.path, 'existing');
    this.#file = opening;
    try {
      return await opening;
    } catch (error) {
      if (this.#file === opening) this.#file = undefined;
      this.#users--;
      throw error;
    }
  }

  async release(): Promise<void> {
    this.#users--;
    if (this.#users > 0 || this.#file === undefined) return;
    const file = this.#file;
    this.#file = undefined;
    await (await file).close();
  }
}
