import { ByteWriter } from '../../../core/base/bytes/index.ts';
import type { RecordRun } from '../../../core/base/wal/index.ts';
import { type ClockEra, READING_LIMITS, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { FLAGS, NONE, type ReadingBatch, type Shape } from '../../series/index.ts';
import { encodeRecords } from '../buffer/index.ts';
import { isOnEarlierClock, isProvisional, KINDS, writeReadingEntry, writeRefusedEntry } from './entries.ts';

/** A feed batch whose readings have been appended to the buffer, and whose rejected messages are saved as dead letters. */
export interface Taken {
  batch: ReadingBatch;
  /** The batch's readings as buffer records. */
  encoded?: RecordRun;
  /** The clock era of each reading, by its index in the batch. */
  eras: (ClockEra | undefined)[];
  refusals: readonly { receivedMs: number; tieBreak: number; era?: ClockEra | undefined; error: { code: string } }[];
}

export interface EntryChunk {
  era: ClockEra;
  writer: ByteWriter;
  readings: number;
}

type Chunk = EntryChunk & { isFull: boolean };

const CHUNK_BYTES = 256 * 1_024;
const SYNC = TIME_QUALITIES.indexOf('sync');

/**
 * Collects the readings whose timestamps may need correcting later, by clock era (the period between two clock steps). If an era
 * `isFull`, they are only counted.
 */
export function entriesOf(
  { batch, encoded = encodeRecords(batch, []), eras, refusals }: Taken,
  previousOf: (era: ClockEra) => ClockEra | undefined,
  isFull: (era: ClockEra) => boolean,
): EntryChunk[] {
  const chunks: Chunk[] = [];
  const newest = new Map<ClockEra, Chunk>();
  const chunkOf = (era: ClockEra | undefined): Chunk | undefined => {
    if (era === undefined || !isProvisional(era)) return undefined;
    const writer = new ByteWriter(Math.min(CHUNK_BYTES, encoded.bytes.length + 2 * batch.count));
    const chunk = { era, writer, readings: 0, isFull: isFull(era) };
    chunks.push(chunk);
    newest.set(era, chunk);
    return chunk;
  };
  const writerOf = (era: ClockEra | undefined, readings: number): ByteWriter | undefined => {
    const known = era && newest.get(era);
    const chunk = known !== undefined && known.writer.at < CHUNK_BYTES ? known : chunkOf(era);
    if (chunk === undefined) return undefined;
    chunk.readings += readings;
    return chunk.isFull ? undefined : chunk.writer;
  };
  for (let index = 0; index < batch.count; index++) {
    let era = eras[index];
    if (era === undefined || (batch.shapes[index] as Shape).device.isProbe) continue;
    let kind: number = KINDS.received;
    let leadMs = 0;
    if (!batch.has(index, FLAGS.receiveTimed)) {
      if (batch.timeQuality[index] !== SYNC || batch.seq[index] === NONE || batch.boot[index] === NONE) continue;
      const receivedMs = batch.receivedMs[index] as number;
      leadMs = (batch.tsMs[index] as number) - receivedMs;
      if (era.stepMs !== undefined && isOnEarlierClock(batch.reading(index), receivedMs, era)) {
        era = previousOf(era);
        // Marks the reading `late` (stamped before the clock step, received after it), unless its timestamp is in the future,
        // which already shows that it used the earlier clock.
        if (leadMs <= READING_LIMITS.futureMsMax) kind = KINDS.late;
      } else kind = KINDS.synced;
    }
    const writer = writerOf(era, 1);
    if (writer !== undefined) writeReadingEntry(writer, kind, leadMs, encoded, index);
  }
  for (const { receivedMs, tieBreak, era, error } of refusals) {
    const writer = error.code === 'READING_STAMP_FUTURE' ? writerOf(era, 0) : undefined;
    if (writer !== undefined) writeRefusedEntry(writer, receivedMs, tieBreak);
  }
  return chunks;
}
