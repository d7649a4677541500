import {
  closeSync,
  copyFileSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';

/*
 * SQLite does not notice a flipped bit in a text, and a page of its tree that is damaged takes everything below it along: a
 * catalogue that loses the names loses all points. It is small and changes seldom, so a copy is made at every change, with a
 * CRC behind it. When the file no longer is what was copied, it is made anew from the copy, and the log has what came since.
 *
 *   the file's bytes   then 0 magic u32   4 CRC of the file u32   8 version f64 (how often the catalogue was changed)
 */
const MAGIC = 0x5950_4f43;
const TRAILER_BYTES = 16;

export interface CatalogueCopy {
  bytes: Buffer;
  crc: number;
  version: number;
}

const copyOf = (path: string): string => `${path}.copy`;
const temporaryOf = (path: string): string => `${copyOf(path)}.tmp`;

/**
 * Copies the file, which must be closed, and makes the copy durable. What the file says counts already, so nothing is thrown: where there is no room for
 * two copies, the old one goes first, since it would bring back what is no longer so. The next change makes one if this does not.
 */
export function renewCopy(path: string, version: number): void {
  for (let tries = 0; tries < 2; tries++) {
    try {
      writeCopy(path, version);
      return;
    } catch {
      for (const name of [copyOf(path), temporaryOf(path)]) rmSync(name, { force: true });
    }
  }
}

function writeCopy(path: string, version: number): void {
  // Somebody else has the file open, or the disk is full: then SQLite's log alone has the last changes, and a copy would undo them.
  if (existsSync(`${path}-wal`)) throw new Error(`${path} is incomplete without its write-ahead log`);
  const bytes = readFileSync(path);
  const trailer = Buffer.alloc(TRAILER_BYTES);
  trailer.writeUInt32LE(MAGIC, 0);
  trailer.writeUInt32LE(crc32(bytes), 4);
  trailer.writeDoubleLE(version, 8);
  const temporary = temporaryOf(path);
  const file = openSync(temporary, 'w', 0o600);
  try {
    for (const part of [bytes, trailer]) {
      for (let done = 0; done < part.length; ) done += writeSync(file, part, done);
    }
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(temporary, copyOf(path));
  const directory = openSync(dirname(path), 'r');
  fsyncSync(directory);
  closeSync(directory);
}

/** The copy, if there is one that is whole. */
export function readCopy(path: string): CatalogueCopy | undefined {
  let all: Buffer;
  try {
    all = readFileSync(copyOf(path));
  } catch {
    return undefined;
  }
  const end = all.length - TRAILER_BYTES;
  if (end < 0 || all.readUInt32LE(end) !== MAGIC) return undefined;
  const bytes = all.subarray(0, end);
  const crc = all.readUInt32LE(end + 4);
  return crc32(bytes) === crc ? { bytes, crc, version: all.readDoubleLE(end + 8) } : undefined;
}

/** Puts the copy in the place of the file, which is kept beside it for whoever wants to look. */
export function restoreCopy(path: string, { bytes }: CatalogueCopy): void {
  const damaged = `${path}.damaged`;
  rmSync(damaged, { force: true });
  try {
    copyFileSync(path, damaged);
  } catch {
    // It may be missing, or the disk cannot read it.
  }
  for (const suffix of ['-wal', '-shm']) rmSync(`${path}${suffix}`, { force: true });
  const file = openSync(path, 'w', 0o600);
  try {
    for (let done = 0; done < bytes.length; ) done += writeSync(file, bytes, done);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
