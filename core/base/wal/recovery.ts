import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { correctBit } from '../bytes/index.ts';
import { LatticeError, unsupportedFormat } from '../errors/index.ts';
import { type EncryptionKey, type FormatCheck, missingKey, requireKey, unknownVersion } from '../files/index.ts';
import { type Random, systemRandom } from '../random/index.ts';
import {
  decodeSegmentHeader,
  FORMAT_VERSIONS,
  FRAME_HEADER_BYTES,
  findMarker,
  frameBytesAt,
  framePositionAt,
  frameRecordAt,
  isEncryptedFrame,
  resync,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
} from './frame.ts';
import { diskError, type LogFile, type LogFs, readTolerantly } from './fs.ts';
import { Gaps } from './gaps.ts';
import { isPadding } from './padding.ts';
import { baseOfName, Segment, segmentName } from './segment.ts';
import type { LogOptions } from './types.ts';

/*
 * Recovery scans every segment, and accepts only frames with a valid CRC and position.
 *
 * - Damage at the end of the last segment is truncated and reported as isTailCut. It is usually a torn write, but lost
 * acknowledged records look the same.
 * - Damage between valid frames is a gap; later frames are kept.
 * - A short or missing segment is a gap.
 * - Frames at or beyond the next segment's base are left over from a failed sync. Their positions were reused, so the later
 * segment wins.
 */
export interface Recovered {
  segments: Segment[];
  /** The segment to append to; undefined if a new one is needed. */
  active: Segment | undefined;
  /** The position after the last record. */
  end: number;
  /** This log's frame marker; see frame.ts. */
  marker: number;
  gaps: Gaps;
  /** Whether the last segment was truncated, or its header is damaged. */
  isTailCut: boolean;
  /** False if records that may be only in the page cache could not be synced. */
  isDurable: boolean;
  /** The base positions whose file name is taken by a segment that does not belong to this log. */
  foreign: Set<number>;
}

/**
 * Records below `durableEnd` are known to be on disk. Rejects only for an unreadable folder, a later format (FORMAT_UNSUPPORTED),
 * or a wrong or missing key. With a key, every segment must be encrypted.
 */
export async function recover(
  fs: LogFs,
  directory: string,
  random: Random | undefined,
  durableEnd: number,
  { checkRecord, correctsBits, onRepaired }: Pick<LogOptions, 'checkRecord' | 'correctsBits' | 'onRepaired'>,
  key?: EncryptionKey,
): Promise<Recovered> {
  const foreign = new Set<number>();
  const found = await findSegments(fs, directory, foreign, key);
  if (key !== undefined && found.some(({ header }) => header !== undefined && header.keyId === undefined)) {
    throw new LatticeError('DISK_FAILED', `A segment in ${directory} could not be read for encryption.`);
  }
  const gaps = new Gaps();
  const segments: Segment[] = [];
  let marker = found.find((file) => file.header !== undefined)?.header?.marker;
  let active: Segment | undefined;
  let isTailCut = false;
  let isDurable = true;
  let scratch = Buffer.alloc(0);

  for (const [index, file] of found.entries()) {
    const limit = found[index + 1]?.base ?? Number.POSITIVE_INFINITY;
    if (scratch.length < file.size) scratch = Buffer.allocUnsafeSlow(file.size);
    const bytes = scratch.subarray(0, file.size);
    await withFile(fs, join(directory, segmentName(file.base)), async (handle) => {
      await readTolerantly(handle, bytes, 0);
      const own = file.header?.marker ?? marker ?? findMarker(bytes, bytes.length, file.base);
      marker ??= own;
      const segment = new Segment(fs, directory, file.base, own ?? 0, key);
      const corrected: number[] = [];
      const unsyncedFrom = scan(
        segment,
        bytes,
        limit,
        gaps,
        durableEnd,
        checkRecord,
        correctsBits ? corrected : undefined,
      );
      for (const offset of corrected) {
        const frame = bytes.subarray(offset, offset + frameBytesAt(bytes, offset, bytes.length, segment.marker));
        // If this write fails, readers will find a gap here.
        if (await rewriteAndSync(handle, frame, offset)) onRepaired?.(segment.path);
      }
      segments.push(segment);
      const isLast = index === found.length - 1;
      if (!isLast) return;
      const isWhole = segment.bytes <= file.size && isPadding(bytes.subarray(segment.bytes));
      isTailCut = !isWhole;
      isDurable = await rewriteAndSync(handle, bytes.subarray(unsyncedFrom, segment.bytes), unsyncedFrom);
      const isCut = isWhole || segment.bytes >= file.size || (await cutTail(handle, segment.bytes));
      if (isDurable && isCut && file.header !== undefined) active = segment;
    });
    const next = segments.at(-1)!;
    if (limit !== Number.POSITIVE_INFINITY)
      gaps.add({ fromPosition: next.end, toPosition: limit - 1, cause: 'damaged' });
  }
  if (found.length > 0) await fs.syncDirectory(directory);
  return {
    segments,
    active,
    end: segments.at(-1)?.end ?? 0,
    marker: marker ?? 1 + (random ?? systemRandom()).below(0xffff_fffe),
    gaps,
    isTailCut,
    isDurable,
    foreign,
  };
}

/** The format checks of `recover`, without its writes. */
export async function checkSegments(fs: LogFs, directory: string, checkRecord?: FormatCheck): Promise<void> {
  const key = fs.keyFor?.(directory);
  const found = await findSegments(fs, directory, new Set(), key);
  if (checkRecord === undefined) return;
  for (const { base, size, header } of found) {
    const bytes = Buffer.allocUnsafeSlow(size);
    await withFile(fs, join(directory, segmentName(base)), async (file) => {
      await readTolerantly(file, bytes, 0);
    });
    const marker = header?.marker ?? findMarker(bytes, size, base) ?? 0;
    const isPlain = header !== undefined && header.keyId === undefined;
    const segment = new Segment(fs, directory, base, marker, isPlain ? undefined : key);
    scan(segment, bytes, Number.POSITIVE_INFINITY, new Gaps(), 0, checkRecord);
  }
}

/**
 * Indexes the segment's valid frames and records the gaps between them. Returns the offset of the trailing valid frames that may
 * not be on disk. With `corrected`, fixes single-bit errors in `bytes` and appends those frames' offsets.
 */
function scan(
  segment: Segment,
  bytes: Buffer,
  limit: number,
  gaps: Gaps,
  durableEnd: number,
  checkRecord?: FormatCheck,
  corrected?: number[],
): number {
  const { marker, key } = segment;
  let offset = SEGMENT_HEADER_BYTES;
  let unsyncedFrom = offset;
  let expected = segment.base;
  while (offset < bytes.length && expected < limit) {
    const length = frameBytesAt(bytes, offset, bytes.length, marker);
    if (length > 0 && framePositionAt(bytes, offset) === expected) {
      if (key === undefined && isEncryptedFrame(bytes, offset)) throw missingKey(segment.path);
      const record = frameRecordAt(bytes, offset, length, key);
      // Record a frame that fails authentication as a gap. Its CRC is valid, so it is not torn, and its position is not reused.
      if (record === undefined) gaps.add({ fromPosition: expected, toPosition: expected, cause: 'damaged' });
      const unknown = record && checkRecord?.(record);
      if (unknown !== undefined) throw unsupportedFormat(`Record ${expected} of ${segment.path}`, unknown);
      segment.note(expected, offset, length);
      expected++;
      offset += length;
      if (expected <= durableEnd) unsyncedFrom = offset;
      continue;
    }
    if (length <= 0 && corrected !== undefined && correctFrame(bytes, offset, marker)) {
      corrected.push(offset);
      continue;
    }
    const next = resync(bytes, offset, bytes.length, marker, expected, limit);
    if (next === -1) break;
    const position = framePositionAt(bytes, next);
    gaps.add({ fromPosition: expected, toPosition: position - 1, cause: 'damaged' });
    segment.skip(offset, { offset: next, position });
    expected = position;
    offset = next;
    unsyncedFrom = next;
  }
  return unsyncedFrom;
}

/**
 * Rewrites and syncs bytes that may be only in the page cache, after a kill or a failed sync. A sync alone is not enough: after a
 * failed one, the next succeeds without writing. Returns false on failure.
 */
async function rewriteAndSync(file: LogFile, bytes: Buffer, offset: number): Promise<boolean> {
  try {
    if (bytes.length > 0) await file.writev([bytes], offset);
    await file.datasync();
    return true;
  } catch {
    return false;
  }
}

/** Returns false on failure; a new segment is then needed. */
async function cutTail(file: LogFile, bytes: number): Promise<boolean> {
  try {
    await file.truncate(bytes);
    await file.datasync();
    return true;
  } catch {
    return false;
  }
}

export interface FoundSegment {
  base: number;
  size: number;
  header: SegmentHeader | undefined;
}

export async function findSegments(
  fs: LogFs,
  directory: string,
  foreign: Set<number>,
  key: EncryptionKey | undefined,
): Promise<FoundSegment[]> {
  const found: FoundSegment[] = [];
  for (const name of await fs.readDirectory(directory)) {
    const base = baseOfName(name);
    if (base === undefined) continue;
    const head = Buffer.alloc(SEGMENT_HEADER_BYTES);
    let size = 0;
    await withFile(fs, join(directory, name), async (file) => {
      size = await file.size();
      await readTolerantly(file, head.subarray(0, Math.min(size, head.length)), 0);
    });
    const header = decodeSegmentHeader(head);
    const unknown = header && unknownVersion(header.version, FORMAT_VERSIONS);
    if (unknown !== undefined) throw unsupportedFormat(join(directory, name), unknown);
    if (header?.keyId !== undefined) requireKey(key, header.keyId, join(directory, name));
    // A valid header with a different base is a renamed copy, not part of this log.
    if (header !== undefined && header.base !== base) foreign.add(base);
    else found.push({ base, size, header });
  }
  return found.sort((one, other) => one.base - other.base);
}

/** An open failure (EMFILE, EACCES) is thrown: treating it as damage would lose the data permanently. */
export async function withFile(fs: LogFs, path: string, work: (file: LogFile) => Promise<void>): Promise<void> {
  let file: LogFile;
  try {
    file = await fs.open(path, 'existing');
  } catch (error) {
    throw diskError(error, `Opening ${path}`);
  }
  try {
    await work(file);
  } finally {
    await file.close();
  }
}

/** Corrects an invalid frame in place if one flipped bit explains it. Returns whether it is valid now. */
function correctFrame(bytes: Buffer, offset: number, marker: number): boolean {
  if (offset + FRAME_HEADER_BYTES > bytes.length) return false;
  const isMarked = bytes.readUInt32LE(offset) === marker;
  // Try each bit of the marker, or else of the length: the CRC does not cover the marker, and needs the right length.
  const field = isMarked ? offset + 8 : offset;
  const found = bytes.readInt32LE(field);
  for (let bit = 0; bit < 32; bit++) {
    bytes.writeInt32LE(found ^ (1 << bit), field);
    if (frameBytesAt(bytes, offset, bytes.length, marker) > 0) return true;
  }
  bytes.writeInt32LE(found, field);
  const end = offset + FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 8);
  if (!isMarked || end > bytes.length) return false;
  const covered = bytes.subarray(offset + 8, end);
  if (!correctBit(covered, crc32(covered, marker) ^ bytes.readUInt32LE(offset + 4))) return false;
  bytes.writeUInt32LE(crc32(covered, marker), offset + 4);
  return frameBytesAt(bytes, offset, bytes.length, marker) > 0;
}
