import { closeSync, fsyncSync, ftruncateSync, openSync, writeSync } from 'node:fs';
import { keyFor } from '../../../core/files/index.ts';
import type { ChunkFile } from './file.ts';
import { encodeFooter, HEADER_BYTES } from './frame.ts';

/**
 * Cuts a file down to its first `count` chunks; reopen it afterwards. The shorter index is appended first, so that nothing refers
 * to the chunks that its second copy overwrites. A torn append leaves all chunks and the old index, from which the file opens whole.
 */
export function shortenChunkFile({ path, entries, bytes }: ChunkFile, count: number): void {
  const index = entries.bytes.subarray(0, count * HEADER_BYTES);
  const file = openSync(path, 'r+');
  try {
    for (const offset of [bytes, entries.offset(count)]) {
      const tail = Buffer.concat([index, encodeFooter(index, offset, keyFor(path) !== undefined)]);
      for (let done = 0; done < tail.length; ) done += writeSync(file, tail, done, tail.length - done, offset + done);
      fsyncSync(file);
      if (offset < bytes) ftruncateSync(file, offset + tail.length);
    }
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}
