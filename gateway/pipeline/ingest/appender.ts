import { type Clock, delay } from '../../../core/time/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';
import { FLAGS, type ReadingBatch } from '../../series/index.ts';
import type { DedupIndex, Tally } from '../accounting/index.ts';
import { type BufferRecord, encodeRecord, isCounted, type Readable, type RecentRecords } from '../buffer/index.ts';
import { keyOf } from './classifier.ts';

const RETRY_MS = 250;

/** What goes into the buffer. The appender may keep the batch. */
export interface Appendable {
  batch: ReadingBatch;
  /** Gap, health and link gap records. Their order relative to the readings does not matter. */
  records: Readable[];
  /** While a trace runs: the records that the observer knows, by index in the batch. */
  traced?: Map<number, Readable> | undefined;
}

export interface AppenderOptions {
  clock: Clock;
  /** The buffer. */
  log: DurableLog;
  recent?: Pick<RecentRecords, 'note'>;
  /** Throws while the buffer is full. */
  assertRoom?: () => void;
  /** Bytes of a batch that are appended between two checks for room. Default: all. */
  chunkBytes?: number;
  dedupIndex: DedupIndex;
  tally: Tally;
  observer?: { buffered(record: Readable, position: number): void };
  /** Called once readings are in the buffer. Probes, and those that the account already had, have `FLAGS.known`. */
  onBuffered?: (batch: ReadingBatch, from: number, to: number) => void;
}

interface Pending {
  record: Readable;
  /** Of a reading. */
  index?: number;
}

/** Appends batches to the buffer and feeds them to the account. */
export class Appender {
  readonly #options: AppenderOptions;
  readonly #stalled = new Map<object, unknown>();
  #takenPosition: number;

  /** `takenPosition`: how much of the buffer the dedup index covers. */
  constructor(options: AppenderOptions, takenPosition: number) {
    this.#options = options;
    this.#takenPosition = takenPosition;
  }

  /** The dedup index covers every record below this position. */
  get takenPosition(): number {
    return this.#takenPosition;
  }

  /** The error that keeps a batch waiting, if any. */
  get fault(): unknown {
    return this.#stalled.values().next().value;
  }

  /** Notes a record that was appended elsewhere and that the dedup index already covers. */
  noteKnown(position: number): void {
    this.#takenPosition = Math.max(this.#takenPosition, position + 1);
  }

  /** For the feed. Retries until all is in the buffer; rejects when the signal aborts first. */
  async append(taken: Appendable, signal: AbortSignal): Promise<void> {
    const { clock, chunkBytes } = this.#options;
    let left = pendingOf(taken);
    try {
      while (left.length > 0) {
        const { rest, error } = await this.#append(taken.batch, left, chunkBytes);
        left = rest;
        if (error === undefined) {
          this.#stalled.delete(taken);
          continue;
        }
        this.#stalled.set(taken, error);
        await delay(clock, RETRY_MS, signal);
        signal.throwIfAborted();
      }
    } finally {
      this.#stalled.delete(taken);
    }
  }

  /** For a message outside the feed. One attempt, which resolves once all is durable. */
  async appendOnce(taken: Appendable): Promise<void> {
    const { error } = await this.#append(taken.batch, pendingOf(taken));
    if (error !== undefined) throw error;
  }

  /** Appends about `bytesMax` of the records, of which there is at least one. `rest`: those that are not in the buffer. */
  async #append(
    batch: ReadingBatch,
    records: Pending[],
    bytesMax = Number.POSITIVE_INFINITY,
  ): Promise<{ rest: Pending[]; error: unknown }> {
    const { log, assertRoom } = this.#options;
    try {
      assertRoom?.();
    } catch (error) {
      return { rest: records, error };
    }
    const done = Promise.withResolvers<void>();
    const failed: Pending[] = [];
    let error: unknown;
    let waiting = 1;
    const countDown = (): void => {
      if (--waiting === 0) done.resolve();
    };
    let count = 0;
    for (let total = 0; count < records.length && total < bytesMax; count++) {
      const pending = records[count] as Pending;
      const bytes = encodeRecord(pending.record);
      total += bytes.length;
      waiting++;
      const durable = (position: number): void => {
        countDown();
        this.#appended(batch, pending, position, bytes.length);
      };
      const refused = (cause: unknown): void => {
        failed.push(pending);
        error = cause;
        countDown();
      };
      log.appendFor({ durable, refused }, bytes);
    }
    countDown();
    await done.promise;
    return { rest: failed.concat(records.slice(count)), error };
  }

  #appended(batch: ReadingBatch, { record, index }: Pending, position: number, bytes: number): void {
    this.#options.recent?.note(position, record, bytes);
    this.#options.observer?.buffered(record, position);
    const isNew = noteRecord(this.#options, record);
    if (index !== undefined) {
      if (!isNew) batch.flags[index] = (batch.flags[index] as number) | FLAGS.known;
      this.#options.onBuffered?.(batch, index, index + 1);
    }
    this.noteKnown(position);
  }
}

function pendingOf({ batch, records, traced }: Appendable): Pending[] {
  const readings = batch.shapes.map(
    (_, index): Pending => ({
      record: traced?.get(index) ?? { type: 'reading', reading: batch.reading(index) },
      index,
    }),
  );
  return readings.concat(records.map((record) => ({ record })));
}

/** Feeds a buffer record to the account, also during recovery. Returns whether it is a reading that was not known. */
export function noteRecord(
  { dedupIndex, tally }: { dedupIndex: DedupIndex; tally: Tally },
  record: BufferRecord,
): boolean {
  if (record.type === 'gap') {
    const { site, device, gap } = record;
    dedupIndex.declareDropped({ site, device, boot: gap.boot }, gap.fromSeq, gap.toSeq);
  }
  if (!isCounted(record)) return false;
  const key = keyOf(record.reading);
  if (key !== undefined) return dedupIndex.take(key) || !dedupIndex.has(key);
  if (!record.reading.isPlain) tally.takeUnnumbered();
  return true;
}
