import { closeSync, fstatSync, openSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { correctBit } from '../../../core/base/bytes/index.ts';
import { type EncryptionKey, KEY_ID_BYTES, keyFor } from '../../../core/base/files/index.ts';
import { Chunk } from '../codec/index.ts';
import { unknownFileVersion } from './format.ts';
import { ENCRYPTED_FRAME_MAGIC, Entries, FOOTER_BYTES, FRAME_MAGIC, HEADER_BYTES } from './frame.ts';
import { markDamaged, readIndexCopy, renewIndexCopy } from './index-copy.ts';
import { readAt, readTail, scanFrames } from './read-frames.ts';

/** The contiguous index entries [start, end) of one measurement and era (eight-week time partition). */
export interface Group {
  era: number;
  start: number;
  end: number;
}

export class ChunkFile {
  readonly id: number;
  readonly path: string;
  readonly bytes: number;
  readonly entries: Entries;
  /** False when the index and its copy are lost, and chunks of unknown contents may be missing. */
  readonly isComplete: boolean;
  /** Undefined if the file cannot be opened. */
  readonly #file: number | undefined;
  readonly #key: EncryptionKey | undefined;
  readonly #groups = new Map<number, Group[]>();
  readonly #damaged = new Set<number>();
  #needsRewrite = false;

  /** Opens a chunk file; damage loses only the affected chunks. `keepsCopy` maintains a backup of its index (index-copy.ts). */
  constructor(id: number, path: string, keepsCopy = false) {
    this.id = id;
    this.path = path;
    this.#key = keyFor(path);
    const file = tryOpen(path);
    this.#file = file;
    this.bytes = file === undefined ? 0 : fstatSync(file).size;
    const own = file === undefined ? undefined : readTail(file, this.bytes);
    const isIntact = own !== undefined && unknownFileVersion(own) === undefined;
    if (isIntact && keepsCopy) renewIndexCopy(path, own);
    this.#needsRewrite = !isIntact;
    const tail = own ?? readIndexCopy(path);
    const found = tail === undefined && file !== undefined ? scanFrames(file, this.bytes) : undefined;
    this.entries = found?.entries ?? new Entries(new Uint8Array(tail?.subarray(0, -FOOTER_BYTES) ?? []));
    this.isComplete = found?.isComplete ?? tail !== undefined;
    this.groupFrom(0);
    for (let at = 0; at < this.entries.count; at++) {
      if (this.entries.offset(at) + HEADER_BYTES + this.entries.payloadBytes(at) > this.bytes) this.#damaged.add(at);
    }
  }

  get isMissing(): boolean {
    return this.#file === undefined;
  }

  /** The indexes of the chunks found unreadable so far. */
  get damaged(): ReadonlySet<number> {
    return this.#damaged;
  }

  get isDamaged(): boolean {
    return this.#damaged.size > 0 || !this.isComplete;
  }

  /** True if the file is damaged, or has errors that reading corrects, such as a flipped bit. */
  get needsRewrite(): boolean {
    return this.#needsRewrite || this.isDamaged;
  }

  get rows(): number {
    let rows = 0;
    for (let at = 0; at < this.entries.count; at++) rows += this.entries.rows(at);
    return rows;
  }

  measurements(): number[] {
    return [...this.#groups.keys()];
  }

  groups(measurement: number): readonly Group[] {
    return this.#groups.get(measurement) ?? [];
  }

  /** Binary search for the group's first index entry whose chunk may hold the series. */
  firstFor(group: Group, series: number): number {
    let low = group.start;
    let high = group.end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.entries.lastSeries(middle) < series) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Undefined if the chunk is damaged. */
  read(at: number): Chunk | undefined {
    const packed = this.packed(at);
    try {
      return packed && new Chunk(this.entries.era(at), packed);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return this.#lose(at);
    }
  }

  /** A chunk's decrypted bytes, which may be in `scratch`; undefined if damaged. */
  packed(at: number, mayBePlain = this.#key === undefined, scratch?: Buffer): Uint8Array | undefined {
    if (this.#damaged.has(at) || this.#file === undefined) return undefined;
    const frame = readAt(this.#file, this.entries.offset(at), HEADER_BYTES + this.entries.payloadBytes(at), scratch);
    if (frame === undefined) return this.#lose(at);
    // Computes the CRC with the index's copy of the frame header, since queries use that copy.
    const header = this.entries.header(at).subarray(8);
    const payload = frame.subarray(HEADER_BYTES);
    const syndrome = crc32(payload, crc32(header)) ^ frame.readUInt32LE(4);
    if (syndrome !== 0 && !correctBit(payload, syndrome)) return this.#lose(at);
    const magic = frame.readUInt32LE(0);
    if (magic === FRAME_MAGIC && !mayBePlain) return this.#lose(at);
    const isPlain = mayBePlain && magic !== ENCRYPTED_FRAME_MAGIC;
    const isMagic = magic === (isPlain ? FRAME_MAGIC : ENCRYPTED_FRAME_MAGIC);
    this.#needsRewrite ||= syndrome !== 0 || !isMagic || !header.equals(frame.subarray(8, HEADER_BYTES));
    return (isPlain ? payload : this.#key?.decrypt(payload.subarray(KEY_ID_BYTES), header)) ?? this.#lose(at);
  }

  verify(): void {
    for (let at = 0; at < this.entries.count; at++) this.read(at);
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }

  #lose(at: number): undefined {
    if (this.#damaged.size === 0) markDamaged(this.path);
    this.#damaged.add(at);
  }

  /**
   * Rebuilds the index of this file's chunks, in which a group is a run of consecutive chunks with the same measurement and era (eight-week
   * period). Chunks before `start` are omitted, so readers of the index skip them.
   */
  groupFrom(start: number): void {
    const { entries } = this;
    this.#groups.clear();
    for (let at = start; at < entries.count; at++) {
      const measurement = entries.measurement(at);
      const groups = this.#groups.get(measurement) ?? [];
      const last = groups.at(-1);
      if (last !== undefined && last.era === entries.era(at) && last.end === at) last.end++;
      else groups.push({ era: entries.era(at), start: at, end: at + 1 });
      this.#groups.set(measurement, groups);
    }
  }
}

function tryOpen(path: string): number | undefined {
  try {
    return openSync(path, 'r');
  } catch {
    return undefined;
  }
}
