import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { promisify } from 'node:util';
import { LatticeError } from '../../../core/errors/index.ts';
import type { Image } from '../image.ts';
import { SECTOR_BYTES } from './partition-table.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;
/** Synced this often, or the system would take it all at once and the end would seem to hang. */
const SYNC_BYTES = 32 * 1024 * 1024;

export type Progress = (doneBytes: number) => void;

export interface Written {
  /** The first sector of the image, which is not written yet. */
  first: Buffer;
  sha256: string;
}

/** Writes all of an image but its first sector, in whose place the given one stands. Rejects with what the disk says, IMAGE_UNUSABLE. */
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
  for (let done = 0; done < bytes.byteLength; ) {
    done += (await file.write(bytes, done, bytes.byteLength - done, position + done)).bytesWritten;
  }
}

/** Digest of a range. `first` stands in for the first sector where it is given. */
export async function digestOf(
  file: FileHandle,
  { fromByte, toByte }: { fromByte: number; toByte: number },
  options: { first?: Uint8Array; onProgress?: Progress } = {},
): Promise<string> {
  const hash = createHash('sha256');
  const buffer = Buffer.alloc(CHUNK_BYTES);
  for (let at = fromByte; at < toByte; ) {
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
 * Lets the system forget what it remembers of the target, so that reading asks the card itself. GNU dd calls posix_fadvise, which Node
 * does not have; without it the check still finds what the system knows to be wrong.
 */
export async function forgetCached(path: string): Promise<void> {
  await promisify(execFile)('dd', [`if=${path}`, 'iflag=nocache', 'count=0']).catch(() => {});
}
