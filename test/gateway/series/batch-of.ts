import type { StampedReading } from '../../../core/protocol/index.ts';
import { ReadingBatch, SeriesTable } from '../../../gateway/series/index.ts';

/** A batch of readings, each received at its timestamp. */
export function batchOf(readings: readonly StampedReading[], table = new SeriesTable(), flags = 0): ReadingBatch {
  const batch = new ReadingBatch();
  for (const reading of readings) {
    batch.append(table.rowOf(reading.site, reading.device).shapeOf(reading.metrics), reading, reading.tsMs, flags);
  }
  return batch;
}
