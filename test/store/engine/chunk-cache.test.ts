import { expect, it, vi } from 'vitest';
import { ChunkCache, type ChunkFile } from '../../../store/engine/chunks/index.ts';
import { Chunk, writeChunk } from '../../../store/engine/codec/chunk.ts';
import { SectionWriter } from '../../../store/engine/codec/words.ts';

const [ROWS, COLUMNS] = [1_000, 15];

it('keeps wide chunks while few of their columns are read, and stays within its limit when all are', () => {
  const values = Float64Array.from({ length: ROWS }, (_, at) => at);
  const [writer, columns] = [new SectionWriter(), Array(COLUMNS).fill({ values })];
  writeChunk(writer, { rows: ROWS, series: [1], counts: [ROWS], timesNs: values, columns });
  const read = vi.fn(() => new Chunk(0, writer.bytes));
  const file = { id: 1, damaged: new Set(), read } as unknown as ChunkFile;
  const bytesMax = 20 * ROWS * values.BYTES_PER_ELEMENT;
  const cache = new ChunkCache(bytesMax);
  for (const at of [0, 1, 2, 0, 1, 2]) expect(cache.read(file, at)?.column(0)?.values).toEqual(values);
  expect(read).toHaveBeenCalledTimes(3);

  const chunk = cache.read(file, 0) as Chunk;
  for (let place = 0; place < COLUMNS; place++) chunk.column(place);
  expect(cache.bytes).toBeGreaterThan(COLUMNS * values.byteLength);
  expect(cache.bytes).toBeLessThanOrEqual(bytesMax);
  cache.forget(file);
  expect(cache.bytes).toBe(0);
});
