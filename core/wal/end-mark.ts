import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { unknownKind } from '../files/index.ts';
import type { LogFs } from './fs.ts';

/*
 * Segments alone cannot say that records at their end are missing: a whole group that was lost leaves no trace. So a small
 * file beside them says up to where the log reached, and whether it was open or closed then (see also live-mark.ts).
 * It is written in place, in one sector, so that a full disk has room for it; one that is torn or missing says nothing.
 *
 *   0 magic u32   4 state u32 (1 open, 2 closed)   8 end u64   16 boot of the machine (36, padded with zeros)   52 CRC of 0..51 u32
 */
export interface EndMark {
  state: 'open' | 'closed';
  /** The position behind the last durable record at the time. */
  end: number;
  /** Which boot of the machine wrote it; empty when that cannot be told. */
  machineBoot: string;
}

export const END_MARK_FILE = 'end-mark';
const MARK_BYTES = 56;
const MAGIC = 0x6b72_6d45;
const BOOT_OFFSET = 16;
const BOOT_BYTES = 36;
const CRC_OFFSET = 52;

/** The mark in the folder; undefined when there is none that is whole. */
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

/** A mark with a valid checksum and another magic number or state is of another format. */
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

/** Makes the mark durable. Rejects with the disk's error; then the file says what it said before, or nothing. */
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
 * Whether records behind those that were found may have been there. A process that was killed loses nothing that it had
 * written, as long as the machine runs on; a machine that stopped may lose even what its disk had called synced.
 */
export function mayLackTail(mark: EndMark | undefined, recoveredEnd: number, machineBoot: string): boolean {
  // Records behind the mark of a clean close: the mark is of an earlier life, and says nothing about this one.
  if (mark === undefined || recoveredEnd < mark.end) return true;
  if (mark.state === 'closed') return recoveredEnd > mark.end;
  return mark.machineBoot === '' || mark.machineBoot !== machineBoot;
}

/**
 * Records before that position are on disk for certain. Those behind it may be in the memory of a machine that has run on since they were
 * written, also after a sync: one that fails leaves them there as if they were on disk.
 */
export function knownOnDiskTo(mark: EndMark | undefined, machineBoot: string): number {
  if (mark === undefined) return 0;
  const isOtherBoot = mark.machineBoot !== '' && machineBoot !== '' && mark.machineBoot !== machineBoot;
  return isOtherBoot ? Number.POSITIVE_INFINITY : mark.end;
}
