import { type RecordRun, runBytes } from '../../../core/base/wal/index.ts';
import { ReadingBatch } from '../../series/index.ts';
import type { Readable } from './record.ts';
import { emptySlice, type Slice, type Span } from './slice.ts';

/** Records that are appended to the buffer together: the readings of `batch` from index `from` on, then the non-readings in `others`. */
export interface Block {
  run: RecordRun;
  batch: ReadingBatch;
  from: number;
  others: readonly Readable[];
}

interface Kept extends Omit<Block, 'run'> {
  offsets: Uint32Array;
  span: Span;
  bytes: number;
}

/** The cache's limit, in encoded bytes; the decoded columns take about twice as much memory. */
const BYTES_MAX = 3 * 1024 * 1024;
const BLOCKS_MAX = 512;

/** Caches the buffer's newest records for outputs that keep up. The oldest are evicted at a limit. */
export class RecentRecords {
  readonly #blocks: Kept[] = [];
  #bytes = 0;

  note(position: number, block: Block): void {
    const { run, batch, from, others } = compacted(block);
    const { offsets } = run;
    const span = { from: position, to: position + offsets.length - 1 };
    this.#blocks.push({ batch, from, others, offsets, span, bytes: runBytes(run) });
    this.#bytes += runBytes(run);
    while (this.#bytes > BYTES_MAX || this.#blocks.length > BLOCKS_MAX) this.#dropOldest();
  }

  /** Call once every output has the records below the position. */
  forgetBelow(position: number): void {
    while (this.#blocks[0] !== undefined && this.#blocks[0].span.to <= position) this.#dropOldest();
  }

  /** The size of the blocks that begin at or after the position. */
  bytesFrom(position: number): number {
    return this.#blocks.reduce((sum, { span, bytes }) => (span.from >= position ? sum + bytes : sum), 0);
  }

  /** Reads a span's first records from the cache: up to `bytesMax`, but at least one. Undefined if they are only on disk. */
  read({ from, to }: Span, bytesMax: number): Slice | undefined {
    const first = this.#blocks.findIndex(({ span }) => span.from <= from && from < span.to);
    if (first < 0) return undefined;
    const blocks: Kept[] = [];
    let end = from;
    let bytes = 0;
    for (const block of this.#blocks.slice(first)) {
      const { span, offsets } = block;
      if (span.from > end || end === to) break;
      for (const limit = Math.min(to, span.to); end < limit; end++) {
        bytes += (offsets[end - span.from + 1] as number) - (offsets[end - span.from] as number);
        if (bytes > bytesMax && end > from) break;
      }
      if (end > span.from) blocks.push(block);
      if (end < span.to) break;
    }
    return sliceOf(blocks, { from, to: end });
  }

  #dropOldest(): void {
    this.#bytes -= this.#blocks.shift()?.bytes ?? 0;
  }
}

/** Copies a batch whose memory is mostly unused (by duplicates or non-readings), since the cache limit counts only its records. */
function compacted(block: Block): Block {
  const { run, batch, from, others } = block;
  if (batch.tsMs.length <= 2 * batch.count + 1 && batch.strings.length <= batch.count + batch.valueCount) return block;
  const count = run.offsets.length - 1 - others.length;
  const copy = new ReadingBatch(count);
  copy.appendRange(batch, from, from + count);
  return { run, batch: copy, from: 0, others };
}

/** Copies the readings into a new batch, unless they are exactly one batch already. */
function sliceOf(blocks: readonly Kept[], span: Span): Slice {
  const parts = blocks.map(({ batch, from, others, span: own }) => {
    const readingsEnd = own.to - others.length;
    const positions = { from: Math.max(span.from, own.from), to: Math.min(span.to, readingsEnd) };
    const located = others.map((record, at) => ({ position: readingsEnd + at, record }));
    return { batch, shift: from - own.from, positions, located };
  });
  const filled = parts.filter(({ positions }) => positions.from < positions.to);
  const [only] = filled;
  const isWhole = filled.length === 1 && only?.batch.count === (only?.positions.to ?? 0) - (only?.positions.from ?? 0);
  const slice: Slice = isWhole
    ? { span, batch: only.batch, positions: [], others: [] }
    : emptySlice(span, span.to - span.from);
  for (const { batch, shift, positions } of filled) {
    for (let position = positions.from; position < positions.to; position++) slice.positions.push(position);
    if (!isWhole) slice.batch.appendRange(batch, positions.from + shift, positions.to + shift);
  }
  const isInside = ({ position }: { position: number }): boolean => span.from <= position && position < span.to;
  slice.others = parts.flatMap(({ located }) => located.filter(isInside));
  return slice;
}
