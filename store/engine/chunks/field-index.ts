import { crc32 } from 'node:zlib';
import type { Chunk } from '../codec/index.ts';
import type { Column, Run } from '../columns.ts';
import type { ChunkFile } from './file.ts';
import { besideOf, tryRead, tryWrite } from './index-copy.ts';

/** For each `measurement:field` of a chunk file, the inclusive ranges of series ids that may have a value. */
export type FieldIndex = Record<string, [first: number, last: number][]>;

/** The most id ranges for one field. Further series are covered by widening the last range. */
const RANGES_MAX = 64;
const loaded = new WeakMap<ChunkFile, FieldIndex | undefined>();

export function indexFields(index: FieldIndex, measurement: number, chunk: Chunk): void {
  for (const place of chunk.places) {
    const { values } = chunk.column(place) as Column;
    const ranges = index[`${measurement}:${place}`] ?? [];
    index[`${measurement}:${place}`] = ranges;
    for (const series of chunk.series) {
      let { from, to } = chunk.run(series) as Run;
      while (from < to && Number.isNaN(values[from])) from++;
      if (from === to) continue;
      const last = ranges.at(-1);
      if (last === undefined || (series > last[1] + 1 && ranges.length < RANGES_MAX)) ranges.push([series, series]);
      else [last[0], last[1]] = [Math.min(last[0], series), Math.max(last[1], series)];
    }
  }
}

export function writeFieldIndex(file: ChunkFile, index: FieldIndex): void {
  const text = JSON.stringify(index);
  if (!readFieldIndex(file)) tryWrite(besideOf(file.path, 'fields'), `${checksumOf(file, text)}\n${text}`);
}

/** Undefined if the index is missing, is damaged or belongs to another chunk file. */
export function readFieldIndex(file: ChunkFile): FieldIndex | undefined {
  const [checksum, text = ''] = String(tryRead(besideOf(file.path, 'fields'))).split('\n');
  loaded.delete(file);
  return checksum === checksumOf(file, text) ? JSON.parse(text) : undefined;
}

export function mayHaveField(file: ChunkFile, measurement: number, series: number, field: number): boolean {
  if (!loaded.has(file)) loaded.set(file, readFieldIndex(file));
  const index = loaded.get(file);
  return !index || (index[`${measurement}:${field}`] ?? []).some(([first, last]) => series >= first && series <= last);
}

const checksumOf = ({ entries }: ChunkFile, text: string): string => String(crc32(text, crc32(entries.bytes)));
