import { closeSync, fstatSync, fsyncSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import { keyFor } from '../../../core/files/index.ts';
import type { ChunkFile } from './file.ts';
import { encodeFooter, HEADER_BYTES } from './frame.ts';
import { syncIndexCopy } from './index-copy.ts';

/**
 * Cuts a file down to its first `count` chunks; reopen it afterwards. The shorter index is appended first, so that nothing refers
 * to the chunks that its second copy overwrites. A torn append leaves all chunks and the old index, from which the file opens whole.
 */
export function shortenChunkFile({ path, entries, bytes }: ChunkFile, count: number): void {
  const index = entries.bytes.subarray(0, count * HEADER_BYTES);
  syncIndexCopy(path);
  const file = openSync(path, 'r+');
  const writeTail = (offset: number): number => {
    const tail = Buffer.concat([index, encodeFooter(index, offset, keyFor(path) !== undefined)]);
    for (let done = 0; done < tail.length; ) done += writeSync(file, tail, done, tail.length - done, offset + done);
    fsyncSync(file);
    return offset + tail.length;
  };
  try {
    if (fstatSync(file).nlink > 1) throw new Error(`${path} has a hard link, which would lose the chunks too`);
    try {
      writeTail(bytes);
    } catch (error) {
      // Repairing a torn append would rewrite the whole file, on a disk that is probably full.
      ftruncateSync(file, bytes);
      throw error;
    }
    ftruncateSync(file, writeTail(entries.offset(count)));
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
