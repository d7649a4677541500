import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { unknownKind } from '../files/index.ts';
import type { LogFs } from './fs.ts';

/*
 * Segments alone cannot reveal that records are missing from their end, so this file records the log's end and whether it was
 * closed (see also live-mark.ts). It is overwritten in place within one sector, which works on a full disk. A torn or missing
 * mark is ignored.
 *
 *   0 magic u32   4 state u32 (1 open, 2 closed)   8 end u64   16 boot id (36, zero-padded)   52 CRC of 0..51 u32
 */
export interface EndMark {
  state: 'open' | 'closed';
  /** The position after the last durable record. */
  end: number;
  /** The writer's boot id; empty if unknown. */
  machineBoot: string;
}

export const END_MARK_FILE = 'end-mark';
const MARK_BYTES = 56;
const MAGIC = 0x6b72_6d45;
const BOOT_OFFSET = 16;
const BOOT_BYTES = 36;
const CRC_OFFSET = 52;

/** Undefined if the mark is missing or damaged. */
export async function readEndMark(fs: LogFs, directory: string): Promise<EndMark | undefined> {
  const bytes = Buffer.alloc(MARK_BYTES);
  try {
    const file = await fs.open(join(directory, END_MARK_FILE), 'existing');
    try {
      await file.pread(bytes, 0);
    } finally {
      await file.close();
    }
  } catch {
    return undefined;
  }
  if (bytes.readUInt32LE(0) !== MAGIC || crc32(bytes.subarray(0, CRC_OFFSET)) !== bytes.readUInt32LE(CRC_OFFSET)) {
    return undefined;
  }
  return {
    state: bytes.readUInt32LE(4) === 2 ? 'closed' : 'open',
    end: Number(bytes.readBigUInt64LE(8)),
    machineBoot: bytes.toString('latin1', BOOT_OFFSET, BOOT_OFFSET + BOOT_BYTES).replace(/\0+$/, ''),
  };
}

/** A valid checksum with a different magic number or state means an unknown format. */
export function unknownEndMarkFormat(file: Buffer): string | undefined {
  if (crc32(file.subarray(0, CRC_OFFSET)) !== file.readUInt32LE(CRC_OFFSET)) return undefined;
  return file.readUInt32LE(0) === MAGIC ? unknownKind(file.readUInt32LE(4), [1, 2]) : 'an unknown magic number';
}

export function encodeEndMark(mark: EndMark): Buffer {
  const bytes = Buffer.alloc(MARK_BYTES);
  bytes.writeUInt32LE(MAGIC, 0);
  bytes.writeUInt32LE(mark.state === 'closed' ? 2 : 1, 4);
  bytes.writeBigUInt64LE(BigInt(mark.end), 8);
  bytes.write(mark.machineBoot, BOOT_OFFSET, BOOT_BYTES, 'latin1');
  bytes.writeUInt32LE(crc32(bytes.subarray(0, CRC_OFFSET)), CRC_OFFSET);
  return bytes;
}

/** Writes and syncs the mark. After an error, the file holds the old mark or an invalid one. */
export async function writeEndMark(fs: LogFs, directory: string, mark: EndMark): Promise<void> {
  const file = await fs.open(join(directory, END_MARK_FILE), 'create');
  try {
    const isNew = (await file.size()) === 0;
    await file.writev([encodeEndMark(mark)], 0);
    await file.datasync();
    if (isNew) await fs.syncDirectory(directory);
  } finally {
    await file.close();
  }
}

/**
 * Whether records may be missing from the log's end. A killed process loses no completed writes, but a power cut may lose even
 * synced ones.
 */
export function mayLackTail(mark: EndMark | undefined, recoveredEnd: number, machineBoot: string): boolean {
  // Suspect a loss if the end mark is missing or beyond the recovered end, or if it records a clean close but more records
  // follow.
  if (mark === undefined || recoveredEnd < mark.end) return true;
  if (mark.state === 'closed') return recoveredEnd > mark.end;
  return mark.machineBoot === '' || mark.machineBoot !== machineBoot;
}

/**
 * Records below this position are certainly on disk. Unless the machine has rebooted, later ones may be only in the page cache,
 * even after a sync: a failed fsync marks its pages clean.
 */
export function certainlyDurableEnd(mark: EndMark | undefined, machineBoot: string): number {
  if (mark === undefined) return 0;
  const isOtherBoot = mark.machineBoot !== '' && machineBoot !== '' && mark.machineBoot !== machineBoot;
  return isOtherBoot ? Number.POSITIVE_INFINITY : mark.end;
}
