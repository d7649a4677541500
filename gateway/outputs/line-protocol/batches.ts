import type { Point } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import type { RejectedPoint, WriteResult } from '../types.ts';
import type { PointFault } from './encode.ts';
import { LineWriter } from './line-writer.ts';
import type { Lines } from './lines.ts';

/**
 * Sends the lines of points as one request. Returns the store's reason when it refused some of them (it does not say which), undefined
 * when it has them all; rejects when nothing is known to be stored.
 */
export type SendLines = (lines: Lines) => Promise<string | undefined>;

/** Points and bytes of one request, well below the 25 MB that a store takes. */
const BATCH_POINTS_MAX = 10_000;
const BATCH_BYTES_MAX = 8_000_000;

/**
 * Writes points and finds out which of them a store refuses. It stores the good points of a request that it answers with
 * 400, but does not name the bad ones, so a refused request is halved until they stand alone. Halves that were stored
 * before are stored again, which changes nothing: the identity of a point is its series and its stamp.
 */
export function writeInBatches(points: readonly Point[], send: SendLines): Promise<WriteResult> {
  return writeLines(points.length, (writer, at) => writer.add(points[at] as Point), send);
}

/** As `writeInBatches`, for the readings of a batch at `indexes`. */
export function writeReadingLines(
  batch: ReadingBatch,
  indexes: ArrayLike<number>,
  send: SendLines,
): Promise<WriteResult> {
  return writeLines(indexes.length, (writer, at) => writer.addReading(batch, indexes[at] as number), send);
}

async function writeLines(
  count: number,
  add: (writer: LineWriter, at: number) => PointFault | undefined,
  send: SendLines,
): Promise<WriteResult> {
  const rejected: RejectedPoint[] = [];
  const writer = new LineWriter();
  /** Which point each line is of. */
  let indexes: number[] = [];
  const flush = async (): Promise<void> => {
    const written = indexes;
    indexes = [];
    if (written.length > 0) await sendHalving(writer.take(), written, send, rejected);
  };
  for (let index = 0; index < count; index++) {
    const fault = add(writer, index);
    if (fault === undefined) indexes.push(index);
    else rejected.push({ index, reason: fault.fault });
    if (writer.count >= BATCH_POINTS_MAX || writer.bytes >= BATCH_BYTES_MAX) await flush();
  }
  await flush();
  return { rejected: rejected.sort((a, b) => a.index - b.index) };
}

async function sendHalving(
  lines: Lines,
  indexes: readonly number[],
  send: SendLines,
  rejected: RejectedPoint[],
): Promise<void> {
  const reason = await send(lines);
  if (reason === undefined) return;
  if (lines.count === 1) {
    rejected.push({ index: indexes[0] as number, reason });
    return;
  }
  const [first, second] = lines.halves();
  await sendHalving(first, indexes.slice(0, first.count), send, rejected);
  await sendHalving(second, indexes.slice(first.count), send, rejected);
}
