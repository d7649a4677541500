import { constants, open, stat } from 'node:fs/promises';
import { errnoOf } from '../../core/base/errors/index.ts';

const [BLOCK_BYTES, READ_BYTES_MAX] = [4_096, 1024 * 1024];

/** The last read's buffer, for reuse. Mapping new pages costs more than filling them. */
const spare: Buffer[] = [];

/**
 * Reads a file's bytes `from` up to `to` with O_DIRECT, since the page cache still has the contents of blocks that have gone bad. Uses
 * ordinary reads where the file system refuses that. Each part is overwritten by the next.
 */
async function* partsOf(path: string, from: number, to: number, isDirect = true): AsyncGenerator<Buffer> {
  try {
    const file = await open(path, constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0));
    // O_DIRECT needs aligned memory, and V8 gives a resizable buffer its own pages.
    const block =
      spare.pop() ?? Buffer.from(new ArrayBuffer(READ_BYTES_MAX, { maxByteLength: READ_BYTES_MAX }), 0, READ_BYTES_MAX);
    try {
      while (from < to) {
        const start = from - (from % BLOCK_BYTES);
        const size = Math.min(READ_BYTES_MAX, Math.ceil((to - start) / BLOCK_BYTES) * BLOCK_BYTES);
        const { bytesRead } = await file.read(block, 0, size, start);
        const part = block.subarray(from - start, Math.min(bytesRead, to - start));
        if (part.length === 0) return;
        from += part.length;
        yield part;
      }
    } finally {
      spare[0] = block;
      await file.close();
    }
  } catch (error) {
    if (!isDirect || errnoOf(error) !== 'EINVAL') throw error;
    yield* partsOf(path, from, to, false);
  }
}

/** Reads a file from the disk itself, not from the page cache. */
export async function* readMedium(path: string): AsyncGenerator<Buffer> {
  for await (const part of partsOf(path, 0, (await stat(path)).size)) yield Buffer.from(part);
}

export async function bytesOnMedium(path: string, from = 0, to = Infinity): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(to, (await stat(path)).size) - from));
  let length = 0;
  for await (const part of partsOf(path, from, from + bytes.length)) length += part.copy(bytes, length);
  return bytes.subarray(0, length);
}
