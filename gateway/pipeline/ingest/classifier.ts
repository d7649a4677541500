import {
  isProbeMarker,
  isRawField,
  type StampedReading,
  TIME_QUALITIES,
  type TimeQuality,
} from '../../../core/protocol/index.ts';
import {
  Column,
  DeviceRow,
  decodedFields,
  FLAGS,
  NONE,
  ReadingBatch,
  type SeriesTable,
  type Shape,
} from '../../series/index.ts';
import { type DedupIndex, fingerprintOf, type ReadingKey } from '../accounting/index.ts';
import { STAMPS, Stamps, stampOf } from './stamps.ts';

export type Verdict =
  | 'new'
  /** A new reading that reuses the sequence number of an earlier reading of the same boot. */
  | 'renumbered'
  /** A new reading with the same timestamp as an earlier point, which it overwrites. */
  | 'overwrite'
  /** Read from the feed a second time, after a crash or failover. */
  | 'replay'
  /** Sent a second time by the device. */
  | 'duplicate';

/**
 * Limits the memory for the timestamps that are remembered to detect overwrites. Each device may keep `STAMPS.min`. Whenever all devices
 * together have added this many beyond that allowance, each forgets its oldest ones.
 */
const EXTRA_STAMPS_MAX = 131_072;

/**
 * A device retries after a break: when it comes through another broker, or the delay from its timestamp to its arrival has grown by
 * `delayMs`. It does so for at most `retriesMs`. A reading that arrives within `promptMs` of its timestamp is no retry.
 */
const BREAK = { delayMs: 2_000, retriesMs: 10_000, promptMs: 50 };

interface History {
  shard: number;
  stamps: Stamps;
  /** Identifies the latest reading that reused a sequence number, so that a retry of it is recognized as a duplicate. */
  last: string | undefined;
  /** The latest numbered readings of a device that the dedup index does not track, oldest first. */
  recent?: Set<string>;
  /** The broker and the delay of the latest reading, and the receive time of the first one after the latest break. */
  origin: string | undefined;
  delayMs: number;
  breakMs: number;
}
const HISTORY = new Column<DeviceRow, History>(DeviceRow);

/** A view of one reading in a batch. It decodes the values only on demand, since they are rarely needed. */
class Cursor {
  batch = new ReadingBatch();
  index = 0;

  get tsMs(): number {
    return this.batch.tsMs[this.index] as number;
  }

  get timeQuality(): TimeQuality {
    return TIME_QUALITIES[this.batch.timeQuality[this.index] as number] as TimeQuality;
  }

  /** Without the effect of metric settings, which may have changed between a reading and its retry. */
  get metrics(): StampedReading['metrics'] {
    const fields = decodedFields(this.batch, this.index);
    for (const name in fields) {
      if (isRawField(name)) delete fields[name];
      if (!isProbeMarker(name, fields[name])) continue;
      delete fields[name];
      fields['unavailable'] = `${fields['unavailable'] ?? ''} ${name}`.trim();
    }
    return fields;
  }
}

export class Classifier {
  readonly #dedupIndex: DedupIndex;
  readonly #table: SeriesTable;
  readonly #reading = new Cursor();
  #extraStamps = 0;

  constructor(dedupIndex: DedupIndex, table: SeriesTable) {
    this.#dedupIndex = dedupIndex;
    this.#table = table;
  }

  /** Decides whether a reading is new or repeated. `mayBeReplay`: this same message may have been read from the feed before. */
  classify(batch: ReadingBatch, index: number, mayBeReplay: boolean): Verdict {
    const row = (batch.shapes[index] as Shape).device;
    if (row.isProbe) return 'new';
    const isKeyedByTime = batch.tieBreak[index] === NONE;
    const isRepeated = isKeyedByTime && this.#noteStamp(batch, index);
    const name = isTracked(batch, index) ? (batch.strings[batch.boot[index] as number] as string) : undefined;
    const boot = name === undefined ? undefined : this.#dedupIndex.bootAt(row, name);
    if (boot === undefined) return isRepeated ? 'overwrite' : 'new';
    const { run } = boot;
    const seq = batch.seq[index] as number;
    const reading = this.#reading;
    reading.batch = batch;
    reading.index = index;
    const isSeen = !run.noteSeen(seq);
    if (!isSeen && !boot.has(seq)) {
      run.note(reading, seq);
      return isRepeated ? 'overwrite' : 'new';
    }
    if (isRepeated) return 'duplicate';
    // Old checkpoints lack the data to detect a device restart, so the reading is stored; a retry only overwrites its own point.
    if (run.marks === undefined && isKeyedByTime) return 'replay';
    if (!run.isRestart(reading, seq)) return mayBeReplay && !isSeen ? 'replay' : 'duplicate';
    run.noteRestart(reading, seq);
    const history = historyOf(batch, index);
    const before = history.last;
    history.last = `${name}/${seq}/${fingerprintOf(reading)}`;
    return history.last === before ? 'duplicate' : 'renumbered';
  }

  /** Remembers the reading's timestamp, and returns whether a recent point of the device has the same one. */
  #noteStamp(batch: ReadingBatch, index: number): boolean {
    const { stamps } = historyOf(batch, index);
    if (!stamps.add(stampOf(batch.tsMs[index] as number, batch.seq[index] as number))) return true;
    if (stamps.size > STAMPS.min && ++this.#extraStamps % EXTRA_STAMPS_MAX === 0)
      for (const row of this.#table.rows()) HISTORY.get(row)?.stamps.trim();
    return false;
  }

  /** Recognizes a retry among a device's latest readings, from memory alone. */
  isRecentRetry(batch: ReadingBatch, index: number): boolean {
    if (batch.boot[index] === NONE || batch.seq[index] === NONE) return false;
    const reading = Object.assign(this.#reading, { batch, index });
    const key = `${batch.strings[batch.boot[index] as number]}/${batch.seq[index]}/${fingerprintOf(reading)}`;
    const history = historyOf(batch, index);
    history.recent ??= new Set();
    if (history.recent.has(key)) return true;
    if (history.recent.add(key).size > STAMPS.min)
      history.recent.delete(history.recent.values().next().value as string);
    return false;
  }

  /** Clears the shards' duplicate-detection state. Call it before their messages may be read from the feed again. */
  forget(shards: ReadonlySet<number>): void {
    for (const row of this.#table.rows()) if (shards.has(HISTORY.get(row)?.shard ?? NONE)) HISTORY.set(row, undefined);
    for (const shard of shards) this.#dedupIndex.forgetSeen(shard);
  }
}

/** Whether the classifier may have forgotten an earlier point with the reading's timestamp. */
export function isBeyondMemory(batch: ReadingBatch, index: number): boolean {
  return (batch.tsMs[index] as number) <= historyOf(batch, index).stamps.horizon;
}

/** Notes how a reading arrived, and returns whether a retry would arrive like that. */
export function arrivesLikeRetry(batch: ReadingBatch, index: number, origin: string): boolean {
  const history = historyOf(batch, index);
  const receivedMs = batch.receivedMs[index] as number;
  const delayMs = receivedMs - (batch.tsMs[index] as number);
  if (origin !== history.origin || delayMs > history.delayMs + BREAK.delayMs) history.breakMs = receivedMs;
  history.origin = origin;
  history.delayMs = delayMs;
  return receivedMs - history.breakMs < BREAK.retriesMs && Math.abs(delayMs) > BREAK.promptMs;
}

function historyOf(batch: ReadingBatch, index: number): History {
  const row = (batch.shapes[index] as Shape).device;
  const shard = batch.shard[index] as number;
  return (
    HISTORY.get(row) ??
    HISTORY.set(row, { shard, stamps: new Stamps(), last: undefined, origin: undefined, delayMs: 0, breakMs: 0 })
  );
}

export function isTracked(batch: ReadingBatch, index: number): boolean {
  return batch.boot[index] !== NONE && batch.seq[index] !== NONE && !batch.has(index, FLAGS.plain);
}

/** The reading's deduplication key, or undefined if the dedup index does not track the reading. */
export function keyOf(reading: StampedReading): ReadingKey | undefined {
  const hasKey = reading.boot !== undefined && reading.seq !== undefined && !reading.isPlain;
  return hasKey ? (reading as ReadingKey) : undefined;
}
