import { type MetricValue, type StampedReading, TIME_QUALITIES } from '../../core/protocol/index.ts';
import type { Shape } from './rows.ts';

export const FLAGS = {
  /** Counted through the brokers' feed cursors only, because the deduplication index does not track its sequence number. */
  plain: 1,
  /** A past reading (a backfill, or not the newest in its message): it describes the device at its timestamp, not at receipt. */
  history: 2,
  /** A live reading: it always counts as the device's newest, even if the clock was set back. */
  live: 4,
  /** Came through a broker's feed. */
  fed: 8,
  /** Another gateway owned the shard when it was received. */
  inherited: 16,
  /** Its timestamp derives from the receive time. */
  receiveTimed: 32,
  /** The message is not in Lattice's own JSON format, or the reading is `adjusted`, so its values are republished for live views. */
  decoded: 64,
  /** Its device was removed, or its values were deleted, after it was received. It leaves no live state. */
  removed: 128,
  /** A duplicate, or a reading from a synthetic test device, so statistics and anomaly detection skip it. */
  known: 256,
  /** The values are current, but the device's hub sent them on its behalf, so the device's last-seen time is not updated. */
  unheard: 512,
  /** Its device has or had metric settings, so live views must take its values from a gateway. */
  adjusted: 1_024,
  /** Decoded from a third-party firmware's topic. */
  foreign: 2_048,
  /** Its message was not on a `state` topic. */
  offState: 4_096,
} as const;

/** An absent value in an integer column. */
export const NONE = -1;

/** Readings as columns. Reading `i` has the values from `valueAt[i]` on, one for each field of `shapes[i]`. */
export class ReadingBatch {
  count = 0;
  valueCount = 0;
  readonly shapes: Shape[] = [];
  tsMs: Float64Array;
  receivedMs: Float64Array;
  /** The reading's sequence number, or NONE. */
  seq: Float64Array;
  /** Nanoseconds added to the stored timestamp, so that readings without their own identity do not overwrite each other; or NONE. */
  tieBreak: Int32Array;
  /** The shard on which the reading's message arrived, which may differ from its device's shard. */
  shard: Uint8Array;
  /** An index into TIME_QUALITIES. */
  timeQuality: Uint8Array;
  flags: Uint16Array;
  valueAt: Int32Array;
  /** An index into `strings`, or NONE. */
  boot: Int32Array;
  /** Each field's value: a number as is, 0 or 1 for a boolean, or a string's index into `strings`. */
  values: Float64Array;
  readonly strings: string[] = [];
  /** By index, for the few readings that an edit (deletion, rename or merge) may affect: the last edit and the device's name on arrival. */
  receipts: Map<number, StampedReading['receipt']> | undefined;

  /** Columns are reallocated when they outgrow `capacity`, so do not keep a reference to one across an append. */
  constructor(capacity = 1) {
    this.tsMs = new Float64Array(capacity);
    this.receivedMs = new Float64Array(capacity);
    this.seq = new Float64Array(capacity);
    this.tieBreak = new Int32Array(capacity);
    this.shard = new Uint8Array(capacity);
    this.timeQuality = new Uint8Array(capacity);
    this.flags = new Uint16Array(capacity);
    this.valueAt = new Int32Array(capacity);
    this.boot = new Int32Array(capacity);
    this.values = new Float64Array(4 * capacity);
  }

  /** Adds a reading and returns its index. The caller sets all of its columns but `valueAt`, and its values. */
  add(shape: Shape): number {
    const index = this.count++;
    if (index === this.tsMs.length) this.#grow(2 * index + 1);
    this.shapes[index] = shape;
    this.valueAt[index] = this.valueCount;
    this.valueCount += shape.series.length;
    if (this.valueCount > this.values.length) this.values = grown(this.values, 2 * this.valueCount);
    return index;
  }

  pop(): void {
    this.valueCount = this.valueAt[--this.count] as number;
    this.shapes.pop();
    this.receipts?.delete(this.count);
  }

  setReceipt(index: number, receipt: StampedReading['receipt']): void {
    if (receipt !== undefined) this.receipts = (this.receipts ?? new Map()).set(index, receipt);
  }

  /** Appends a reading object and returns its index. `shape` must describe the fields of `reading.metrics`. */
  append(shape: Shape, reading: StampedReading, receivedMs = reading.tsMs, flags = 0): number {
    const index = this.add(shape);
    this.tsMs[index] = reading.tsMs;
    this.receivedMs[index] = receivedMs;
    this.seq[index] = reading.seq ?? NONE;
    this.tieBreak[index] = reading.tieBreak ?? NONE;
    this.shard[index] = reading.shard ?? shape.device.shard;
    this.timeQuality[index] = TIME_QUALITIES.indexOf(reading.timeQuality);
    this.flags[index] = flags | (reading.isPlain ? FLAGS.plain : 0);
    this.boot[index] = reading.boot === undefined ? NONE : this.strings.push(reading.boot) - 1;
    this.setReceipt(index, reading.receipt);
    let at = this.valueAt[index] as number;
    for (const { name } of shape.series) {
      const value = reading.metrics[name];
      this.values[at++] = typeof value === 'string' ? this.strings.push(value) - 1 : Number(value);
    }
    return index;
  }

  appendRange(source: ReadingBatch, from: number, to: number): void {
    for (let at = from; at < to; at++) {
      const shape = source.shapes[at] as Shape;
      const index = this.add(shape);
      const boot = source.boot[at] as number;
      this.boot[index] = boot === NONE ? NONE : this.strings.push(source.strings[boot] as string) - 1;
      this.setReceipt(index, source.receipts?.get(at));
      let read = source.valueAt[at] as number;
      let written = this.valueAt[index] as number;
      for (const kind of shape.kinds) {
        const value = source.values[read++] as number;
        this.values[written++] = kind === 'string' ? this.strings.push(source.strings[value] as string) - 1 : value;
      }
    }
    for (const column of ['tsMs', 'receivedMs', 'seq', 'tieBreak', 'shard', 'timeQuality', 'flags'] as const) {
      this[column].set(source[column].subarray(from, to), this.count - (to - from));
    }
  }

  has(index: number, flag: number): boolean {
    return ((this.flags[index] as number) & flag) !== 0;
  }

  value(index: number, field: number): MetricValue {
    const value = this.values[(this.valueAt[index] as number) + field] as number;
    const kind = (this.shapes[index] as Shape).kinds[field];
    return kind === 'number' ? value : kind === 'boolean' ? value === 1 : (this.strings[value] as string);
  }

  /** The sum of a reading's numbers and booleans: a cheap way to notice that it differs from another. */
  sum(index: number): number {
    const { kinds, metricCount } = this.shapes[index] as Shape;
    let sum = 0;
    for (let field = 0; field < metricCount; field++)
      if (kinds[field] !== 'string') sum += this.values[(this.valueAt[index] as number) + field] as number;
    return sum;
  }

  /** The reading as an object. This allocates, so it is only for rare paths: dead letters, traces, overflow. */
  reading(index: number): StampedReading {
    const { device: row, series } = this.shapes[index] as Shape;
    const optional = (value: number | undefined): number | undefined => (value === NONE ? undefined : value);
    const metrics: StampedReading['metrics'] = {};
    for (const [field, { name }] of series.entries()) metrics[name] = this.value(index, field);
    return {
      site: row.site,
      device: row.device,
      boot: this.boot[index] === NONE ? undefined : this.strings[this.boot[index] as number],
      seq: optional(this.seq[index]),
      tsMs: this.tsMs[index] as number,
      timeQuality: TIME_QUALITIES[this.timeQuality[index] as number] as StampedReading['timeQuality'],
      tieBreak: optional(this.tieBreak[index]),
      metrics,
      isPlain: this.has(index, FLAGS.plain) ? true : undefined,
      shard: this.shard[index] === row.shard ? undefined : this.shard[index],
      receipt: this.receipts?.get(index),
    };
  }

  #grow(capacity: number): void {
    this.tsMs = grown(this.tsMs, capacity);
    this.receivedMs = grown(this.receivedMs, capacity);
    this.seq = grown(this.seq, capacity);
    this.tieBreak = grown(this.tieBreak, capacity);
    this.shard = grown(this.shard, capacity);
    this.timeQuality = grown(this.timeQuality, capacity);
    this.flags = grown(this.flags, capacity);
    this.valueAt = grown(this.valueAt, capacity);
    this.boot = grown(this.boot, capacity);
  }
}

function grown<T extends Float64Array | Int32Array | Uint16Array | Uint8Array>(column: T, length: number): T {
  const longer = new (column.constructor as new (length: number) => T)(length);
  longer.set(column);
  return longer;
}

/**
 * A metric's value for live state. A boolean parsed from a string is returned as that string, since `off` may be one of several
 * modes.
 */
export function liveValue(batch: ReadingBatch, index: number, field: number): MetricValue {
  const { series, kinds, metricCount, unavailable } = batch.shapes[index] as Shape;
  const metric = series[field]?.name as string;
  const textsEnd = kinds[field] === 'boolean' ? series.length - (unavailable === undefined ? 0 : 1) : 0;
  for (let text = metricCount; text < textsEnd; text++) {
    // The raw string that the boolean was parsed from is in a text field with the metric's name and a one-character prefix.
    const name = series[text]?.name as string;
    if (name.length === metric.length + 1 && name.endsWith(metric)) return batch.value(index, text);
  }
  return batch.value(index, field);
}

/** A metric's value before calibration, if it was calibrated. */
export function rawValue(batch: ReadingBatch, index: number, metric: string): number | undefined {
  const { rawOf, metricCount } = batch.shapes[index] as Shape;
  return rawOf?.includes(metric) ? (batch.value(index, metricCount + rawOf.indexOf(metric)) as number) : undefined;
}
