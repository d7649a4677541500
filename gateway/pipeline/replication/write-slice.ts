import type { TimeSeriesStore, WriteResult } from '../../outputs/index.ts';
import { type LocatedRecord, type Readable, recordPoint, recordsOf, type Slice } from '../buffer/index.ts';

/** The records to write from a slice of the buffer: readings by their index in its batch, and other decodable records. */
export interface Selection {
  indexes: number[];
  others: LocatedRecord[];
}

export interface SliceResult {
  /** The store's reason for each rejected record, by the record's buffer position. */
  rejected: ReadonlyMap<number, string>;
  textsOmitted?: number;
}

const NOTHING: WriteResult = { rejected: [] };

export async function writeSlice(
  store: TimeSeriesStore,
  slice: Slice,
  { indexes, others }: Selection,
  signal: AbortSignal,
): Promise<SliceResult> {
  const records = store.writeReadings === undefined ? recordsOf(slice, indexes, others) : others;
  const points = records.map(({ record }) => recordPoint(record as Readable));
  const [ofBatch = NOTHING, ofPoints = NOTHING] = await Promise.all([
    indexes.length > 0 ? store.writeReadings?.(slice.batch, indexes, signal) : undefined,
    points.length > 0 ? store.write(points, signal) : undefined,
  ]);
  const rejected = new Map<number, string>();
  for (const { index, reason } of ofBatch.rejected)
    rejected.set(slice.positions[indexes[index] as number] as number, reason);
  for (const { index, reason } of ofPoints.rejected) rejected.set(records[index]?.position as number, reason);
  return { rejected, textsOmitted: (ofBatch.textsOmitted ?? 0) + (ofPoints.textsOmitted ?? 0) };
}
