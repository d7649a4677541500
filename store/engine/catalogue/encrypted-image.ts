import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  decryptBytes,
  type EncryptionKey,
  encryptBytes,
  isEncrypted,
  isRefusedData,
} from '../../../core/base/files/index.ts';

/*
 * SQLite cannot encrypt its file, so an encrypted catalogue is opened in memory. After each change its whole image is written to
 * the file and then the copy. Authentication replaces the copy's CRC.
 */
export interface Image {
  bytes: Buffer;
  /** The file is damaged or missing, and these are the bytes of its copy. */
  isRestored: boolean;
}

/** Undefined for a new store. Throws DISK_FAILED when both files are damaged. */
export function readImage(path: string, key: EncryptionKey): Image | undefined {
  for (const name of [path, `${path}.copy`]) {
    try {
      const stored = readFileSync(name);
      if (isEncrypted(stored)) return { bytes: decryptBytes(stored, () => key, name), isRestored: name !== path };
    } catch (error) {
      if (isRefusedData(error)) throw error;
    }
  }
  if (!statSync(path, { throwIfNoEntry: false })?.size && !existsSync(`${path}.copy`)) return undefined;
  throw new LatticeError('DISK_FAILED', `${path} is damaged and has no intact copy.`);
}

export function hasImageCopy(path: string, key: EncryptionKey): boolean {
  try {
    const stored = readFileSync(`${path}.copy`);
    return isEncrypted(stored) && decryptBytes(stored, () => key, path).length > 0;
  } catch {
    return false;
  }
}

export function openImage(bytes: Buffer | undefined): DatabaseSync {
  const db = new DatabaseSync(':memory:');
  // Sets header bytes 18 and 19 to turn off SQLite's write-ahead log, which an in-memory database cannot have.
  if (bytes !== undefined) db.deserialize(Buffer.from(bytes).fill(1, 18, 20));
  db.exec('PRAGMA temp_store = MEMORY');
  return db;
}

/** Durable when it returns. As with a plain catalogue, a copy that cannot be renewed is removed. */
export function writeImage(path: string, key: EncryptionKey, bytes: Uint8Array): void {
  const encrypted = encryptBytes(key, bytes);
  replace(path, encrypted);
  try {
    replace(`${path}.copy`, encrypted);
  } catch {
    rmSync(`${path}.copy`, { force: true });
  }
}

function replace(path: string, bytes: Buffer): void {
  try {
    writeFileSync(`${path}.tmp`, bytes, { mode: 0o600, flush: true });
    renameSync(`${path}.tmp`, path);
  } finally {
    rmSync(`${path}.tmp`, { force: true });
  }
  const directory = openSync(dirname(path), 'r');
  fsyncSync(directory);
  closeSync(directory);
}
