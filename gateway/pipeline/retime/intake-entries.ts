import { ByteWriter } from '../../../core/bytes/index.ts';
import { getOrCreate } from '../../../core/collections/index.ts';
import { type ClockEra, isProbe, READING_LIMITS } from '../../../core/protocol/index.ts';
import { FLAGS, type ReadingBatch } from '../../series/index.ts';
import { encodeRecord } from '../buffer/index.ts';
import { isOnEarlierClock, isProvisional, KINDS, writeReadingEntry, writeRefusedEntry } from './entries.ts';

/** A batch of the feed, once it is in the buffer and the dead letters. */
export interface Taken {
  batch: ReadingBatch;
  /** By index in the batch. */
  eras: (ClockEra | undefined)[];
  refusals: readonly { receivedMs: number; tieBreak: number; era?: ClockEra | undefined; error: { code: string } }[];
}

export interface EntryChunk {
  era: ClockEra;
  writer: ByteWriter;
  readings: number;
}

const CHUNK_BYTES = 256 * 1_024;

/** Sorts out what depends on a provisional clock, by era. Of an era that `isFull`, the readings are only counted. */
export function entriesOf(
  { batch, eras, refusals }: Taken,
  previousOf: (era: ClockEra) => ClockEra | undefined,
  isFull: (era: ClockEra) => boolean,
): EntryChunk[] {
  const byEra = new Map<ClockEra, { chunks: EntryChunk[]; isFull: boolean }>();
  const writerOf = (era: ClockEra | undefined, readings: number): ByteWriter | undefined => {
    if (era === undefined || !isProvisional(era)) return undefined;
    const own = getOrCreate(byEra, era, () => ({ chunks: [], isFull: isFull(era) }));
    if ((own.chunks.at(-1)?.writer.at ?? CHUNK_BYTES) >= CHUNK_BYTES)
      own.chunks.push({ era, writer: new ByteWriter(), readings: 0 });
    const chunk = own.chunks.at(-1) as EntryChunk;
    chunk.readings += readings;
    return own.isFull ? undefined : chunk.writer;
  };
  for (let index = 0; index < batch.count; index++) {
    let era = eras[index];
    if (era === undefined) continue;
    const reading = batch.reading(index);
    if (isProbe(reading.device)) continue;
    const receivedMs = batch.receivedMs[index] as number;
    const leadMs = reading.tsMs - receivedMs;
    let kind: number = KINDS.received;
    if (!batch.has(index, FLAGS.receiveTimed)) {
      if (reading.timeQuality !== 'sync' || reading.seq === undefined || reading.boot === undefined) continue;
      if (isOnEarlierClock(reading, receivedMs, era)) {
        era = previousOf(era);
        // A timestamp in the future needs no other evidence.
        if (leadMs <= READING_LIMITS.futureMsMax) kind = KINDS.late;
      } else kind = KINDS.synced;
    }
    const writer = writerOf(era, 1);
    if (writer !== undefined) writeReadingEntry(writer, kind, encodeRecord({ type: 'reading', reading }), leadMs);
  }
  for (const { receivedMs, tieBreak, era, error } of refusals) {
    const writer = error.code === 'READING_STAMP_FUTURE' ? writerOf(era, 0) : undefined;
    if (writer !== undefined) writeRefusedEntry(writer, receivedMs, tieBreak);
  }
  return [...byEra.values()].flatMap(({ chunks }) => chunks);
}
