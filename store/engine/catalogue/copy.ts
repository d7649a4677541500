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
 * SQLite does not detect bit flips in text, and losing the catalogue loses all points. It is small and rarely changes, so every
 * change writes a copy with a CRC. A file that no longer matches is restored from the copy; the log supplies later changes.
 *
 *   the file's bytes   then 0 magic u32   4 CRC of the file u32   8 version f64 (the number of changes)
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
 * Durably copies the file, which must be closed. Never throws, since the change is already committed. On failure it removes the
 * stale copy, which also frees space, and tries once more; the next change tries again.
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
  // Refuses to copy while SQLite's WAL file remains (another reader, or a full disk), since the copy would lack its changes.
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
      for (let done = 0; done < part.length;) done += writeSync(file, part, done);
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

/** Undefined if the copy is missing or damaged. */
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

/** Replaces the file with its copy, keeping the original as `.damaged`. */
export function restoreCopy(path: string, { bytes }: CatalogueCopy): void {
  const damaged = `${path}.damaged`;
  rmSync(damaged, { force: true });
  try {
    copyFileSync(path, damaged);
  } catch {
    // The file may be missing or unreadable.
  }
  for (const suffix of ['-wal', '-shm']) rmSync(`${path}${suffix}`, { force: true });
  const file = openSync(path, 'w', 0o600);
  try {
    for (let done = 0; done < bytes.length;) done += writeSync(file, bytes, done);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
