import { type Clock, delay, type Timer } from '../../../core/base/time/index.ts';
import type { RecordRun } from '../../../core/base/wal/index.ts';
import { FLAGS, type ReadingBatch } from '../../series/index.ts';
import { type DedupIndex, type Tally, takeReading } from '../accounting/index.ts';
import {
  type Block,
  type BufferRecord,
  encodeRecords,
  isCounted,
  type Readable,
  type RecordBuffer,
} from '../buffer/index.ts';
import { keyOf } from './classifier.ts';

const RETRY_MS = 250;
/**
 * Health reports are batched for up to `delayMs` or `reportsMax`, since each append costs a sync in every store. A report with an uptime
 * below `uptimeSMin` shows that its node has restarted, and is appended at once.
 */
const HEALTH = { delayMs: 30_000, reportsMax: 100, uptimeSMin: 15 };

/** Readings and other records to append to the buffer. The appender may keep a reference to the batch. */
export interface Appendable {
  batch: ReadingBatch;
  /**
   * Records of dropped readings (gap), dropped messages between brokers (link gap) and health. Their order relative to the
   * readings does not matter.
   */
  records: Readable[];
  /** Set during `lattice trace`: the record objects that the tracer is following, by index in the batch. */
  traced?: Map<number, Readable> | undefined;
  /** Set by the appender: the encoded buffer records, first those of the batch's readings and then those of `records`. */
  encoded?: RecordRun;
}

export interface AppenderOptions {
  clock: Clock;
  buffer: RecordBuffer;
  /** Whether a batch from a broker must be synced to disk as it is appended, instead of later. Default: never. */
  mustSync?: () => boolean;
  /** Resolves when the outputs can take another batch of the feed. Never rejects. */
  waitForOutputs?: (signal: AbortSignal) => Promise<void>;
  /** Throws while the buffer is full. */
  assertRoom?: () => void;
  dedupIndex: DedupIndex;
  tally: Tally;
  observer?: { buffered(record: Readable, position: number): void };
  /**
   * Called once readings are in the buffer. Statistics skip those with `FLAGS.known`: already counted, or from synthetic test
   * devices.
   */
  onBuffered?: (batch: ReadingBatch, from: number, to: number) => void;
}

export class Appender {
  readonly #options: AppenderOptions;
  readonly #stalled = new Map<object, unknown>();
  #takenPosition: number;
  /** Every unsynced reading that has a sequence number is below this buffer position. */
  #numberedEnd = 0;
  #health: (Appendable & { timer: Timer }) | undefined;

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
    return this.#stalled.values().next().value ?? this.#options.buffer.fault;
  }

  /** Advances `takenPosition` past a record that was appended directly to the buffer and needs no entry in the dedup index. */
  noteKnown(position: number): void {
    this.#takenPosition = Math.max(this.#takenPosition, position + 1);
  }

  /**
   * Appends a feed batch without waiting for a sync, since the broker keeps the messages until their cursor is committed. Retries
   * until all of it is in the buffer; rejects if the signal aborts first.
   */
  async append(taken: Appendable, signal: AbortSignal): Promise<void> {
    const { clock, buffer, mustSync, waitForOutputs } = this.#options;
    const blocks = blocksOf(taken, buffer.groupBytesMax);
    await waitForOutputs?.(signal);
    try {
      while (blocks[0] !== undefined) {
        try {
          await this.#append(blocks[0], taken, !mustSync?.());
          blocks.shift();
          this.#stalled.delete(taken);
        } catch (error) {
          this.#stalled.set(taken, error);
          await delay(clock, RETRY_MS, signal);
          signal.throwIfAborted();
        }
      }
    } finally {
      this.#stalled.delete(taken);
    }
  }

  /**
   * Buffers a message that was not fetched from a broker's journal, without retries. Resolves once its records are durable. A health report
   * may instead be held in memory for a later batch, and the call does not wait for that batch.
   */
  async appendOnce(taken: Appendable): Promise<void> {
    const [report] = taken.records;
    if (report?.type !== 'health' || report.health.uptimeS < HEALTH.uptimeSMin) return this.#appendNow(taken);
    const { clock } = this.#options;
    this.#health ??= { ...taken, records: [], timer: clock.setTimer(HEALTH.delayMs, () => void this.flushHealth()) };
    if (this.#health.records.push(report) >= HEALTH.reportsMax) await this.flushHealth();
  }

  /** Syncs the buffer if a reading with a sequence number is not on disk yet. */
  async syncNumbered(): Promise<void> {
    const { buffer } = this.#options;
    if (buffer.log.durablePosition < this.#numberedEnd) await buffer.sync();
  }

  /** Appends the waiting health reports, or drops them if the buffer is full. */
  async flushHealth(): Promise<void> {
    const health = this.#health;
    this.#health = undefined;
    health?.timer.cancel();
    if (health !== undefined) await this.#appendNow(health).catch(() => {});
  }

  async #appendNow(taken: Appendable): Promise<void> {
    for (const block of blocksOf(taken, Number.POSITIVE_INFINITY)) await this.#append(block, taken, false);
  }

  #append(block: Block, { traced }: Appendable, isLazy: boolean): Promise<void> {
    const options = this.#options;
    options.assertRoom?.();
    return options.buffer.appendBlock(block, isLazy, (position) => {
      const { batch, from, others, run } = block;
      const count = run.offsets.length - 1;
      const to = from + count - others.length;
      let isNumbered = false;
      for (let index = from; index < to; index++) {
        isNumbered ||= !batch.has(index, FLAGS.plain);
        if (!takeReading(options, batch, index)) batch.flags[index] = (batch.flags[index] as number) | FLAGS.known;
      }
      if (isLazy && isNumbered) {
        this.#numberedEnd = position + count;
        // Syncs early, since sharing the sequence numbers with other gateways and committing the feed cursors both wait for this sync.
        options.buffer.syncSoon(true);
      }
      for (const record of others) noteRecord(options, record);
      this.noteKnown(position + count - 1);
      for (const [index, record] of traced ?? []) {
        if (from <= index && index < to) options.observer?.buffered(record, position + index - from);
      }
      if (to > from) options.onBuffered?.(batch, from, to);
    });
  }
}

/** Encodes the records and splits them into blocks of about `bytesMax`, between which the room in the buffer is checked. */
function blocksOf(taken: Appendable, bytesMax: number): Block[] {
  const { batch, records } = taken;
  taken.encoded = encodeRecords(batch, records);
  const { bytes, offsets } = taken.encoded;
  const blocks: Block[] = [];
  for (let from = 0, to = 1; to < offsets.length; to++) {
    if (to + 1 < offsets.length && (offsets[to] as number) - (offsets[from] as number) < bytesMax) continue;
    const others = records.slice(Math.max(0, from - batch.count), Math.max(0, to - batch.count));
    blocks.push({ run: { bytes, offsets: offsets.subarray(from, to + 1) }, batch, from, others });
    from = to;
  }
  return blocks;
}

/** Applies a buffer record to the delivery accounting, also during recovery. */
export function noteRecord(
  { dedupIndex, tally }: { dedupIndex: DedupIndex; tally: Tally },
  record: BufferRecord,
): void {
  if (record.type === 'gap') {
    const { site, device, gap } = record;
    dedupIndex.declareDropped({ site, device, boot: gap.boot }, gap.fromSeq, gap.toSeq);
  }
  if (!isCounted(record)) return;
  const key = keyOf(record.reading);
  if (key !== undefined) dedupIndex.take(key);
  else if (!record.reading.isPlain) tally.takeUnnumbered();
}
