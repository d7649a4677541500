import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { unsupportedFormat } from '../../../core/errors/index.ts';
import {
  type EncryptionKey,
  KEY_ID_BYTES,
  keyFor,
  onlyFormatErrors,
  requireKey,
  unknownVersion,
} from '../../../core/files/index.ts';
import { Chunk } from '../codec/index.ts';
import {
  ENCRYPTED_FILE_VERSION,
  ENCRYPTED_FRAME_MAGIC,
  Entries,
  FILE_VERSION,
  FOOTER_BYTES,
  FOOTER_MAGIC,
  FRAME_MAGIC,
  HEADER_BYTES,
} from './frame.ts';

/** Chunks of one measurement and era, which stand together: from entry `start` up to and without `end`. */
export interface Group {
  era: number;
  start: number;
  end: number;
}

/** A chunk file that is open for reading. */
export class ChunkFile {
  readonly id: number;
  readonly path: string;
  readonly bytes: number;
  readonly entries: Entries;
  /** Bytes between frames that hold no whole frame, found when the index had to be rebuilt. */
  readonly lostBytes: number;
  readonly #file: number;
  readonly #key: EncryptionKey | undefined;
  readonly #groups = new Map<number, Group[]>();
  readonly #damaged = new Set<number>();

  /** Throws the system's error when there is no such file; damage costs the chunks that it hits and no more. */
  constructor(id: number, path: string) {
    this.id = id;
    this.path = path;
    this.#key = keyFor(path);
    this.#file = openSync(path, 'r');
    this.bytes = fstatSync(this.#file).size;
    const index = readIndex(this.#file, this.bytes);
    const found = index === undefined ? scanFrames(this.#file, this.bytes) : { entries: index, lostBytes: 0 };
    this.entries = found.entries;
    this.lostBytes = found.lostBytes;
    this.#group();
  }

  get rows(): number {
    let rows = 0;
    for (let at = 0; at < this.entries.count; at++) rows += this.entries.rows(at);
    return rows;
  }

  /** Ids of the measurements that it holds something of. */
  measurements(): number[] {
    return [...this.#groups.keys()];
  }

  groups(measurement: number): readonly Group[] {
    return this.#groups.get(measurement) ?? [];
  }

  /** The first entry of a group that may hold the series. */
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

  /** Reads a chunk; undefined when it is damaged. */
  read(at: number): Chunk | undefined {
    if (this.#damaged.has(at)) return undefined;
    const frame = this.packed(at);
    if (frame !== undefined) {
      try {
        return new Chunk(this.entries.era(at), frame);
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
      }
    }
    this.#damaged.add(at);
    return undefined;
  }

  /** The bytes of a chunk, decrypted; undefined when they are damaged. */
  packed(at: number, mayBePlain = this.#key === undefined): Uint8Array | undefined {
    const frame = readFrame(this.#file, this.entries.offset(at), this.entries.payloadBytes(at));
    if (frame === undefined) return undefined;
    const payload = frame.subarray(HEADER_BYTES);
    if (frame.readUInt32LE(0) === FRAME_MAGIC) return mayBePlain ? payload : undefined;
    // The header from the index, since that is the one that queries use.
    return this.#key?.decrypt(payload.subarray(KEY_ID_BYTES), this.entries.header(at).subarray(8));
  }

  get damagedChunks(): number {
    return this.#damaged.size;
  }

  close(): void {
    closeSync(this.#file);
  }

  #group(): void {
    const { entries } = this;
    for (let at = 0; at < entries.count; at++) {
      const measurement = entries.measurement(at);
      const groups = this.#groups.get(measurement) ?? [];
      const last = groups.at(-1);
      if (last !== undefined && last.era === entries.era(at) && last.end === at) last.end++;
      else groups.push({ era: entries.era(at), start: at, end: at + 1 });
      this.#groups.set(measurement, groups);
    }
  }
}

const isFrameMagic = (magic: number): boolean => magic === FRAME_MAGIC || magic === ENCRYPTED_FRAME_MAGIC;

/** A frame when its CRC fits, else undefined. */
function readFrame(file: number, offset: number, payloadBytes: number): Buffer | undefined {
  const frame = Buffer.allocUnsafeSlow(HEADER_BYTES + payloadBytes);
  if (!readFully(file, frame, offset) || !isFrameMagic(frame.readUInt32LE(0))) return undefined;
  return crc32(frame.subarray(8)) === frame.readUInt32LE(4) ? frame : undefined;
}

/** Rejects with FORMAT_UNSUPPORTED, ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
export function checkChunkFormat(path: string): Promise<void> {
  return onlyFormatErrors(async () => {
    const file = openSync(path, 'r');
    try {
      const { size } = fstatSync(file);
      const footer = readFooter(file, size);
      const unknown = footer && unknownVersion(footer.readUInt32LE(12), [FILE_VERSION, ENCRYPTED_FILE_VERSION]);
      if (unknown !== undefined) throw unsupportedFormat(path, unknown);
      const start = Buffer.alloc(HEADER_BYTES + KEY_ID_BYTES);
      if (!readFully(file, start, 0) || start.readUInt32LE(0) !== ENCRYPTED_FRAME_MAGIC) return;
      const [key, keyId, payloadBytes] = [keyFor(path), start.subarray(HEADER_BYTES), start.readUInt32LE(8)];
      // Another id is damage unless the frame's CRC fits.
      if (!key?.id.equals(keyId) && payloadBytes < size && readFrame(file, 0, payloadBytes))
        requireKey(key, keyId, path);
    } finally {
      closeSync(file);
    }
  });
}

/** Whether the file was written without encryption. */
export function isPlainChunkFile(path: string): boolean {
  const file = openSync(path, 'r');
  try {
    const footer = readFooter(file, fstatSync(file).size);
    if (footer !== undefined) return footer.readUInt32LE(12) === FILE_VERSION;
    const start = Buffer.alloc(4);
    return !readFully(file, start, 0) || start.readUInt32LE(0) !== ENCRYPTED_FRAME_MAGIC;
  } finally {
    closeSync(file);
  }
}

function readFooter(file: number, size: number): Buffer | undefined {
  if (size < FOOTER_BYTES) return undefined;
  const footer = Buffer.alloc(FOOTER_BYTES);
  if (!readFully(file, footer, size - FOOTER_BYTES) || footer.readUInt32LE(0) !== FOOTER_MAGIC) return undefined;
  return footer;
}

function readIndex(file: number, size: number): Entries | undefined {
  const footer = readFooter(file, size);
  if (footer === undefined) return undefined;
  const offset = footer.readDoubleLE(16);
  const bytes = footer.readUInt32LE(8) * HEADER_BYTES;
  if (offset + bytes + FOOTER_BYTES !== size) return undefined;
  const index = Buffer.allocUnsafeSlow(bytes);
  if (!readFully(file, index, offset) || crc32(index) !== footer.readUInt32LE(4)) return undefined;
  return new Entries(index);
}

const WINDOW_BYTES = 4 * 1024 * 1024;

/** Finds the frames of a file whose index is damaged, by the magic that each begins with. */
function scanFrames(file: number, size: number): { entries: Entries; lostBytes: number } {
  const headers: Buffer[] = [];
  let lostBytes = 0;
  let offset = 0;
  let window = Buffer.alloc(0);
  let windowOffset = 0;
  while (offset + HEADER_BYTES <= size) {
    if (offset + HEADER_BYTES > windowOffset + window.length || offset < windowOffset) {
      window = Buffer.allocUnsafeSlow(Math.min(WINDOW_BYTES, size - offset));
      windowOffset = offset;
      if (!readFully(file, window, offset)) break;
    }
    const at = offset - windowOffset;
    const payloadBytes = window.readUInt32LE(at + 8);
    const isFrame = isFrameMagic(window.readUInt32LE(at)) && offset + HEADER_BYTES + payloadBytes <= size;
    if (isFrame && readFrame(file, offset, payloadBytes) !== undefined) {
      const header = Buffer.from(window.subarray(at, at + HEADER_BYTES));
      header.writeDoubleLE(offset, 0);
      headers.push(header);
      offset += HEADER_BYTES + payloadBytes;
    } else {
      offset += 8;
      lostBytes += 8;
    }
  }
  const bytes = Buffer.allocUnsafeSlow(headers.length * HEADER_BYTES);
  for (const [index, header] of headers.entries()) header.copy(bytes, index * HEADER_BYTES);
  return { entries: new Entries(bytes), lostBytes };
}

/** False when the file ends before, or the disk cannot read there. */
function readFully(file: number, into: Buffer, offset: number): boolean {
  let filled = 0;
  try {
    while (filled < into.length) {
      const bytes = readSync(file, into, filled, into.length - filled, offset + filled);
      if (bytes === 0) return false;
      filled += bytes;
    }
  } catch {
    return false;
  }
  return true;
}
