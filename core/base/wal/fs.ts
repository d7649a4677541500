import { errnoOf, LatticeError, messageOf } from '../errors/index.ts';
import type { EncryptionKey } from '../files/index.ts';

/**
 * The log's file system interface, so that tests can simulate lost writes, full disks and I/O errors. Calls reject with Node's
 * errors.
 */
export interface LogFs {
  /** Like `mkdir -p`. */
  makeDirectory(path: string): Promise<void>;
  /** Unordered. */
  readDirectory(path: string): Promise<string[]>;
  /** Opens for reading and writing. `create` makes the file if it is missing; `existing` rejects with ENOENT. */
  open(path: string, mode: 'create' | 'existing'): Promise<LogFile>;
  /** Opens an existing file whose writes may stay in the page cache. Without it, the end mark is written only at open and close. */
  openUnsynced?(path: string): Promise<LogFile>;
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  /** A new file is not durable until its folder is synced. */
  syncDirectory(path: string): Promise<void>;
  /** The boot id, at most 36 characters; empty if unknown. Never rejects. */
  machineBoot(): Promise<string>;
  /** Locks the folder exclusively, and resolves with the unlock function. Rejects with DATA_LOCKED. */
  lock(directory: string): Promise<() => Promise<void>>;
  /** The file system for mirror repairs, if this one refuses writes after a read error. */
  readonly forRepair?: LogFs;
  /** The key of an encrypted folder. Throws ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
  keyFor?(directory: string): EncryptionKey | undefined;
}

export interface LogFile {
  size(): Promise<number>;
  /** Writes all the bytes, or rejects after a possibly partial write. May also sync them. */
  writev(buffers: Uint8Array[], offset: number): Promise<void>;
  /** Resolves with the bytes read, which fill the buffer except at the end of the file. */
  pread(buffer: Uint8Array, offset: number): Promise<number>;
  truncate(bytes: number): Promise<void>;
  datasync(): Promise<void>;
  close(): Promise<void>;
}

const READ_BLOCK_BYTES = 4096;

/** Reads zeros for unreadable blocks and past the end of the file, so a bad sector loses only its own records. */
export async function readTolerantly(file: LogFile, into: Buffer, offset: number): Promise<void> {
  try {
    into.fill(0, await file.pread(into, offset));
  } catch {
    for (let at = 0; at < into.length; at += READ_BLOCK_BYTES) {
      const block = into.subarray(at, at + READ_BLOCK_BYTES);
      const filled = await file.pread(block, offset + at).catch(() => 0);
      block.fill(0, filled);
    }
  }
}

export function isDiskFull(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno === 'ENOSPC' || errno === 'EDQUOT';
}

/** Wraps an I/O error as DISK_FULL or DISK_FAILED. */
export function diskError(error: unknown, doing: string): LatticeError {
  if (error instanceof LatticeError) return error;
  const code = isDiskFull(error) ? 'DISK_FULL' : 'DISK_FAILED';
  return new LatticeError(code, `${doing}: ${messageOf(error)}.`, { cause: error });
}
