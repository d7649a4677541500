import { join } from 'node:path';
import { CIPHER_OVERHEAD_BYTES, type EncryptionKey } from '../files/index.ts';
import {
  encodeFrame,
  encodeSegmentHeader,
  FRAME_HEADER_BYTES,
  findMarker,
  frameBytesAt,
  framePositionAt,
  isEncryptedFrame,
  resync,
  SEGMENT_HEADER_BYTES,
} from './frame.ts';
import type { LogFs } from './fs.ts';
import { isPadding } from './padding.ts';
import { type FoundSegment, findSegments, withFile } from './recovery.ts';
import { segmentName } from './segment.ts';

const TEMPORARY = 'encrypting.tmp';

/** The segments that may hold plain records. Only reads; rejects with FORMAT_UNSUPPORTED and ENCRYPTION_KEY_WRONG. */
export async function plainSegments(fs: LogFs, directory: string, key: EncryptionKey): Promise<FoundSegment[]> {
  return (await findSegments(fs, directory, new Set(), key)).filter(({ header }) => header?.keyId === undefined);
}

/** Replaces each plain segment by an encrypted one, atomically. The caller holds the log's lock. */
export async function encryptSegments(fs: LogFs, directory: string, key: EncryptionKey): Promise<void> {
  const found = await findSegments(fs, directory, new Set(), key);
  let marker = found.find(({ header }) => header !== undefined)?.header?.marker;
  for (const { base, size, header } of found) {
    if (header?.keyId !== undefined) continue;
    const path = join(directory, segmentName(base));
    const plain = Buffer.alloc(size);
    // A read error must not become a permanent gap.
    await withFile(fs, path, async (file) => void (await file.pread(plain, 0)));
    const own = header?.marker ?? marker ?? findMarker(plain, size, base);
    marker ??= own;
    const frames = own === undefined ? undefined : encryptFrames(plain, base, own, key);
    // Without a header or a plain frame, it may be an encrypted segment that is damaged.
    if (own === undefined || frames === undefined || (header === undefined && frames.records === 0)) continue;
    await replace(fs, directory, path, Buffer.concat([encodeSegmentHeader(base, own, key), ...frames.pieces]));
  }
}

/** Damage is replaced by filler, in which recovery finds the same gaps and the same torn tail. */
function encryptFrames(
  plain: Buffer,
  base: number,
  marker: number,
  key: EncryptionKey,
): { pieces: Buffer[]; records: number } | undefined {
  const pieces: Buffer[] = [];
  let records = 0;
  let offset = SEGMENT_HEADER_BYTES;
  let position = base;
  while (offset < plain.length) {
    const length = frameBytesAt(plain, offset, plain.length, marker);
    if (length > 0 && framePositionAt(plain, offset) === position) {
      if (isEncryptedFrame(plain, offset)) return undefined;
      const frame = Buffer.allocUnsafe(length + CIPHER_OVERHEAD_BYTES);
      encodeFrame(frame, 0, marker, position++, plain.subarray(offset + FRAME_HEADER_BYTES, offset + length), key);
      pieces.push(frame);
      records++;
      offset += length;
      continue;
    }
    const next = resync(plain, offset, plain.length, marker, position, Number.POSITIVE_INFINITY);
    if (next === -1) break;
    pieces.push(Buffer.alloc(next - offset, 0xff));
    offset = next;
    position = framePositionAt(plain, next);
  }
  if (!isPadding(plain.subarray(offset))) pieces.push(Buffer.alloc(FRAME_HEADER_BYTES, 0xff));
  return { pieces, records };
}

async function replace(fs: LogFs, directory: string, path: string, content: Buffer): Promise<void> {
  const temporary = join(directory, TEMPORARY);
  try {
    const file = await fs.open(temporary, 'create');
    try {
      await file.truncate(0);
      await file.writev([content], 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await fs.rename(temporary, path);
  } catch (error) {
    await fs.unlink(temporary).catch(() => {});
    throw error;
  }
  await fs.syncDirectory(directory);
}
