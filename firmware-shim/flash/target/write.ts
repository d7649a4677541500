import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { promisify } from 'node:util';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Image } from '../image.ts';
import { SECTOR_BYTES } from './partition-table.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;
/** Bytes written between syncs. Without them, the page cache would absorb everything and the final sync would seem to hang. */
const SYNC_BYTES = 32 * 1024 * 1024;

export type Progress = (doneBytes: number) => void;

export interface Written {
  /** The image's first sector, not yet written. */
  first: Buffer;
  sha256: string;
}

/** Writes an image with `firstSector` in place of its own. Rejects with a disk error or IMAGE_UNUSABLE. */
export async function writeImage(
  file: FileHandle,
  image: Image,
  firstSector: Uint8Array,
  onProgress: Progress,
): Promise<Written> {
  await file.write(firstSector, 0, SECTOR_BYTES, 0);
  await file.datasync();
  const hash = createHash('sha256');
  const first = Buffer.alloc(SECTOR_BYTES);
  let at = 0;
  let syncedAt = 0;
  for await (const chunk of image.chunks()) {
    hash.update(chunk);
    const held = Math.min(chunk.byteLength, Math.max(0, SECTOR_BYTES - at));
    chunk.copy(first, at, 0, held);
    await writeAll(file, chunk.subarray(held), at + held);
    at += chunk.byteLength;
    if (at - syncedAt >= SYNC_BYTES) {
      await file.datasync();
      syncedAt = at;
      onProgress(at);
    }
  }
  if (at !== image.sizeBytes) {
    throw new LatticeError('IMAGE_UNUSABLE', `${image.name} is truncated at ${at} of ${image.sizeBytes} bytes.`);
  }
  await file.datasync();
  onProgress(at);
  return { first, sha256: hash.digest('hex') };
}

export async function writeAll(file: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let done = 0; done < bytes.byteLength;) {
    done += (await file.write(bytes, done, bytes.byteLength - done, position + done)).bytesWritten;
  }
}

/** SHA-256 of a byte range. `first`, if given, replaces the first sector. */
export async function digestOf(
  file: FileHandle,
  { fromByte, toByte }: { fromByte: number; toByte: number },
  options: { first?: Uint8Array; onProgress?: Progress } = {},
): Promise<string> {
  const hash = createHash('sha256');
  const buffer = Buffer.alloc(CHUNK_BYTES);
  for (let at = fromByte; at < toByte;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(CHUNK_BYTES, toByte - at), at);
    if (bytesRead === 0) break;
    if (at === 0 && options.first !== undefined) buffer.set(options.first);
    hash.update(buffer.subarray(0, bytesRead));
    at += bytesRead;
    options.onProgress?.(at);
  }
  return hash.digest('hex');
}

/**
 * Drops the target from the page cache, so that verification reads the card itself. Uses GNU dd because Node lacks posix_fadvise.
 * If that fails, verification may read cached data.
 */
export async function forgetCached(path: string): Promise<void> {
  await promisify(execFile)('dd', [`if=${path}`, 'iflag=nocache', 'count=0']).catch(() => {});
}
