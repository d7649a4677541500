import type { PointFault } from '../../../core/inputs/line-protocol/encode.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import type { RejectedPoint, WriteResult } from '../types.ts';
import { LineWriter } from './line-writer.ts';
import type { Lines } from './lines.ts';

/**
 * Sends one request. Resolves with undefined if all lines were stored, with the rejected lines if the store names them and has stored
 * the others, and otherwise with the store's reason. Rejects if the outcome is unknown.
 */
export type SendLines = (lines: Lines) => Promise<string | RejectedPoint[] | undefined>;

/** Limits per request, well below a store's 25 MB. */
const BATCH_POINTS_MAX = 10_000;
const BATCH_BYTES_MAX = 8_000_000;

/**
 * Writes points and identifies the rejected ones. If the store refuses a request without naming the lines, the request is
 * bisected. Rewriting is idempotent, since a point is keyed by series and timestamp.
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
  /** The point index of each line. */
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
  if (typeof reason !== 'string' || lines.count === 1) {
    for (const line of typeof reason === 'string' ? [{ index: 0, reason }] : reason)
      rejected.push({ ...line, index: indexes[line.index] as number });
    return;
  }
  const [first, second] = lines.halves();
  await sendHalving(first, indexes.slice(0, first.count), send, rejected);
  await sendHalving(second, indexes.slice(first.count), send, rejected);
}
