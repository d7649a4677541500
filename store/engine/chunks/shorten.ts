import { closeSync, fstatSync, fsyncSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import { keyFor } from '../../../core/base/files/index.ts';
import type { ChunkFile } from './file.ts';
import { encodeFooter, HEADER_BYTES } from './frame.ts';
import { syncIndexCopy } from './index-copy.ts';

/**
 * Cuts a file down to its first `count` chunks; reopen it afterwards. The new index is written twice: first at the end of the file, and
 * then over the dropped chunks, to which nothing refers by then. After a crash in the first write, the old index still works.
 */
export function shortenChunkFile({ path, entries, bytes }: ChunkFile, count: number): void {
  const index = entries.bytes.subarray(0, count * HEADER_BYTES);
  syncIndexCopy(path);
  const file = openSync(path, 'r+');
  const writeTail = (offset: number): number => {
    const tail = Buffer.concat([index, encodeFooter(index, offset, keyFor(path) !== undefined)]);
    for (let done = 0; done < tail.length;) done += writeSync(file, tail, done, tail.length - done, offset + done);
    fsyncSync(file);
    return offset + tail.length;
  };
  try {
    if (fstatSync(file).nlink > 1) throw new Error(`${path} has a hard link, which would lose the chunks too`);
    try {
      writeTail(bytes);
    } catch (error) {
      // Undo the partial append now. Repairing it later would rewrite the whole file, on a disk that is probably full.
      ftruncateSync(file, bytes);
      throw error;
    }
    ftruncateSync(file, writeTail(entries.offset(count)));
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
