import { join } from 'node:path';
import { CIPHER_OVERHEAD_BYTES, type EncryptionKey, wrongKey } from '../files/index.ts';
import {
  encodeFrame,
  encodeSegmentHeader,
  FRAME_HEADER_BYTES,
  findMarker,
  frameBytesAt,
  framePositionAt,
  frameRecordAt,
  isEncryptedFrame,
  resync,
  SEGMENT_HEADER_BYTES,
} from './frame.ts';
import { type LogFs, readTolerantly } from './fs.ts';
import { mirrorOf, removeMirror, repairSegment } from './mirror.ts';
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
  await dropPlainMirrors(fs, directory, key);
  const found = await findSegments(fs, directory, new Set(), key);
  let marker = found.find(({ header }) => header !== undefined)?.header?.marker;
  for (const { base, size, header } of found) {
    if (header?.keyId !== undefined) continue;
    const path = join(directory, segmentName(base));
    const plain = Buffer.alloc(size);
    await withFile(fs, path, async (file) => {
      // Tolerate read errors only if the header is bad, so that the log still opens; otherwise they would become permanent gaps.
      if (header === undefined) await readTolerantly(file, plain, 0);
      else await file.pread(plain, 0);
    });
    const own = header?.marker ?? marker ?? findMarker(plain, size, base);
    marker ??= own;
    if (own === undefined) continue;
    const { pieces, records } = encryptFrames(plain, base, own, key);
    // Leave a segment alone if it has neither a valid header nor any plaintext frame: it may be encrypted already, and damaged.
    if (header === undefined && records.plain === 0) {
      const isKeyKnown = records.authentic > 0 || found.some((segment) => segment.header?.keyId !== undefined);
      if (records.encrypted > 0 && !isKeyKnown) throw wrongKey(key, path);
    } else await replace(fs, directory, path, Buffer.concat([encodeSegmentHeader(base, own, key), ...pieces]));
  }
}

/** Removes the mirrors of plain segments, after repairing each segment from its mirror. The next opening creates new mirrors. */
async function dropPlainMirrors(fs: LogFs, directory: string, key: EncryptionKey): Promise<void> {
  const names = await fs.readDirectory(directory);
  for (const { base } of await plainSegments(fs, directory, key)) {
    if (!names.includes(mirrorOf(segmentName(base)))) continue;
    const path = join(directory, segmentName(base));
    await repairSegment(fs, path, base);
    await removeMirror(fs, path);
    await fs.syncDirectory(directory);
  }
}

/** Encrypts a segment's frames. Damaged bytes become filler, in which recovery finds the same gaps and the same torn tail. */
function encryptFrames(
  plain: Buffer,
  base: number,
  marker: number,
  key: EncryptionKey,
): { pieces: Buffer[]; records: Record<'plain' | 'encrypted' | 'authentic', number> } {
  const pieces: Buffer[] = [];
  const records = { plain: 0, encrypted: 0, authentic: 0 };
  let offset = SEGMENT_HEADER_BYTES;
  let position = base;
  while (offset < plain.length) {
    const length = frameBytesAt(plain, offset, plain.length, marker);
    if (length > 0 && framePositionAt(plain, offset) === position) {
      if (isEncryptedFrame(plain, offset)) {
        pieces.push(plain.subarray(offset, offset + length));
        records.encrypted++;
        if (frameRecordAt(plain, offset, length, key) !== undefined) records.authentic++;
      } else {
        const frame = Buffer.allocUnsafe(length + CIPHER_OVERHEAD_BYTES);
        encodeFrame(frame, 0, marker, position, plain.subarray(offset + FRAME_HEADER_BYTES, offset + length), key);
        pieces.push(frame);
        records.plain++;
      }
      position++;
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
