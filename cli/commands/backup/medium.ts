import { constants, open } from 'node:fs/promises';
import { errnoOf } from '../../../core/errors/index.ts';

const [BLOCK_BYTES, READ_BYTES_MAX] = [4_096, 1024 * 1024];

/**
 * Reads a file, or its bytes `from` up to `to`, with O_DIRECT, since the page cache still has the contents of blocks that have gone bad.
 * Uses ordinary reads where the file system refuses that.
 */
export async function* readMedium(path: string, from = 0, to = Infinity, isDirect = true): AsyncGenerator<Buffer> {
  try {
    const file = await open(path, constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0));
    try {
      const size = Math.min(READ_BYTES_MAX, Math.ceil((to - from) / BLOCK_BYTES) * BLOCK_BYTES);
      // O_DIRECT needs aligned memory, and V8 gives a resizable buffer its own pages.
      const block = Buffer.from(new ArrayBuffer(size, { maxByteLength: size }), 0, size);
      const end = Math.min(to, (await file.stat()).size);
      while (from < end) {
        const start = from - (from % BLOCK_BYTES);
        const { bytesRead } = await file.read(block, 0, size, start);
        const bytes = Buffer.from(block.subarray(from - start, Math.min(bytesRead, end - start)));
        if (bytes.length === 0) return;
        from += bytes.length;
        yield bytes;
      }
    } finally {
      await file.close();
    }
  } catch (error) {
    if (!isDirect || errnoOf(error) !== 'EINVAL') throw error;
    yield* readMedium(path, from, to, false);
  }
}

export async function bytesOnMedium(path: string, from?: number, to?: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of readMedium(path, from, to)) parts.push(part);
  return Buffer.concat(parts);
}
