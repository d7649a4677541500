import type { LogRecord } from '../../../core/base/wal/index.ts';
import { ReadingBatch, type SeriesTable } from '../../series/index.ts';
import { type BufferRecord, decodeRecord } from './record.ts';

/** A half-open range of buffer positions. */
export interface Span {
  from: number;
  to: number;
}

export interface LocatedRecord {
  position: number;
  record: BufferRecord;
}

/** The records in a span of the buffer, except damaged ones. */
export interface Slice {
  span: Span;
  /** Shared between outputs, so it must not be changed. */
  batch: ReadingBatch;
  /** For each reading in `batch`, its position in the buffer's log. */
  positions: number[];
  others: LocatedRecord[];
}

export function emptySlice(span: Span, capacity: number): Slice {
  return { span, batch: new ReadingBatch(capacity), positions: [], others: [] };
}

/** Decodes log records into a slice. Each reading's device and fields are looked up in `table`, or added to it. */
export function decodeSlice(span: Span, records: readonly LogRecord[], table: SeriesTable): Slice {
  const slice = emptySlice(span, records.length);
  for (const { position, payload } of records) {
    const record = decodeRecord(payload);
    if (record.type === 'reading') {
      const { site, device, metrics } = record.reading;
      slice.batch.append(table.rowOf(site, device).shapeOf(metrics), record.reading);
      slice.positions.push(position);
    } else slice.others.push({ position, record });
  }
  return slice;
}

/** The slice's readings at `indexes` as objects, and `others`, in buffer order. */
export function recordsOf({ batch, positions }: Slice, indexes: number[], others: LocatedRecord[]): LocatedRecord[] {
  const readings = indexes.map(
    (index): LocatedRecord => ({
      position: positions[index] as number,
      record: { type: 'reading', reading: batch.reading(index) },
    }),
  );
  return readings.concat(others).sort((one, other) => one.position - other.position);
}
