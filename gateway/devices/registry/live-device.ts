import { LatticeError } from '../../../core/base/errors/index.ts';
import { interned } from '../../../core/base/structures/index.ts';
import type { DeviceSnapshot } from '../../../core/operations/device-view.ts';
import type { DeviceMeta, MetricValue, Values } from '../../../core/protocol/index.ts';
import type { Pace } from '../../../core/protocol/liveness/index.ts';
import {
  Column,
  type DeviceRow,
  deviceClockOf,
  FLAGS,
  liveValue,
  type ReadingBatch,
  Shape,
  takenMsOf,
} from '../../series/index.ts';
import { PaceLearner } from './pace-learner.ts';
import { type STATED, sendsOnChange } from './quantity.ts';

export interface DeviceEntry extends DeviceSnapshot {
  [STATED]?: Required<Pick<DeviceSnapshot, 'units' | 'roles' | 'kinds'>>;
}

/** Metrics that arrive together, and when they last did. */
export interface Arrival {
  metrics: readonly string[];
  pace: Pace;
  seenMs?: number;
}

/** `isDelayed`: the values may be much older than `seenMs`. */
export type RecalledArrival = Arrival & { isDelayed?: boolean };

/** Looks up a device's arrivals from before this process, or from another gateway. */
export type Recall = (row: DeviceRow) => readonly RecalledArrival[] | undefined;

/** Bit flags for what a reading changed. `state`: a boolean, a string or a sensor's availability. `toggle`: a boolean. */
export const CHANGE = { number: 1, state: 2, toggle: 4, names: 8 } as const;

/** A hard limit on a device's metrics. It bounds memory when MetricBudget's lower limits fail because the CRDT state is unwritable. */
const METRICS_MAX = 1_024;
const LATE_MS = 30_000;
/** A reading that arrives this soon is current, whatever the device sent before. */
const PROMPT_MS = 2_000;
/** Late readings this close together are a backlog, which arrives at the speed of the link. */
const BACKLOG_GAP_MS = 1_000;
/** A shorter gap since a saved reading is not measured, since saved times lag. */
const RECALLED_GAP_MS = 3_600_000;

// Flags for each metric's slot. An unavailable metric keeps its last value, from which Home Assistant discovery infers its type.
const NUMBER = 1;
const OTHER = 2;
const HAS_VALUE = NUMBER | OTHER;
const UNAVAILABLE = 4;
const LISTED = 8;
const UNSAVED = 16;
const NEW_NUMBER = NUMBER | LISTED | UNSAVED;

// Offsets within a metric's slot: flags (at 0), numeric value, and the time before which a reading is older than that value.
const VALUE = 1;
const SINCE = 2;
const WIDTH = 3;
const EMPTY_SLOT = [0, Number.NaN, 0];
/** Offsets of the device's timestamps from the end of `#cells`. As object fields, each would cost a heap allocation in V8. */
const TIME = { saved: 4, late: 3, seen: 2, reading: 1 } as const;
const NO_TIMES = [Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY, Number.NaN];

/** For each Shape (the fields of a device's reading), the slot in which the LiveDevice stores each field. */
const SLOTS = new Column<Shape, readonly number[]>(Shape);

/** A device's latest values, attached to its series table row. Each metric has an array slot, which readings overwrite in place. */
export class LiveDevice {
  readonly row: DeviceRow;
  availability: DeviceEntry['availability'];
  /** When this process last got a reading from the device itself. Unlike `lastSeenMs`, it does not follow steps of the clock. */
  reportedMs = Number.NEGATIVE_INFINITY;
  meta: DeviceMeta | undefined;
  input: string | undefined;
  /** The device's shard. For third-party firmware it is derived from the topic rather than the device name. */
  shard: number;
  /** A bit for each DeviceQueue that holds the device. */
  queues = 0;
  /** Whether it has values that wait to be written to the CRDT state. */
  isUnsaved = false;
  readonly #recall: Recall | undefined;
  /** By slot. Metrics share a learner for as long as they have always arrived together. */
  #learners: (PaceLearner | undefined)[] = [];
  #names: readonly string[] = [];
  /**
   * WIDTH numbers for each metric, followed by the device's timestamps (see TIME). It grows by `concat`, since `push` would make V8 reserve
   * 16 more elements for each device.
   */
  #cells: number[] = NO_TIMES.slice();
  #others: (string | boolean)[] | undefined;
  /** The raw value by slot, or NaN if the latest value is unchanged. Undefined until a reading has a raw value. */
  #raws: number[] | undefined;

  constructor(row: DeviceRow, recall?: Recall) {
    this.#recall = recall;
    this.row = row;
    this.shard = row.shard;
  }

  /** When its values were last written to the CRDT state, by the monotonic clock. */
  get savedMs(): number {
    return this.#cells[this.#cells.length - TIME.saved] as number;
  }

  set savedMs(ms: number) {
    this.#cells[this.#cells.length - TIME.saved] = ms;
  }

  /** The receive time of the last reading that was over LATE_MS old on arrival. */
  get lateMs(): number {
    return this.#cells[this.#cells.length - TIME.late] as number;
  }

  set lateMs(ms: number) {
    this.#cells[this.#cells.length - TIME.late] = ms;
  }

  get tsMs(): number {
    return this.#cells[this.#cells.length - TIME.reading] as number;
  }

  set tsMs(ms: number) {
    this.#cells[this.#cells.length - TIME.reading] = ms;
  }

  get #seenMs(): number {
    return this.#cells[this.#cells.length - TIME.seen] as number;
  }

  set #seenMs(ms: number) {
    this.#cells[this.#cells.length - TIME.seen] = ms;
  }

  get lastSeenMs(): number | undefined {
    return this.#seenMs === Number.NEGATIVE_INFINITY ? undefined : this.#seenMs;
  }

  /** Moves the metrics' own receive times by as much. */
  set lastSeenMs(seenMs: number | undefined) {
    const byMs = (seenMs ?? Number.NaN) - this.#seenMs;
    for (const learner of new Set(this.#learners)) if (learner) learner.seenMs += byMs;
    this.lateMs += Number.isFinite(byMs) ? byMs : 0;
    this.#seenMs = seenMs ?? Number.NEGATIVE_INFINITY;
  }

  wasSeenAfter(atMs: number): boolean {
    return this.#seenMs > atMs;
  }

  /**
   * Applies the device's newest reading, and returns the CHANGE bits. Throws READING_SCHEMA if the device would exceed
   * METRICS_MAX metrics.
   */
  update(batch: ReadingBatch, index: number, seenMs: number): number {
    const shape = batch.shapes[index] as Shape;
    const slots = SLOTS.get(shape) ?? this.#addSlots(shape, seenMs);
    const cells = this.#cells;
    const at = batch.valueAt[index] as number;
    let change = 0;
    if (!batch.has(index, FLAGS.unheard)) this.reportedMs = seenMs;
    this.#seenMs = seenMs;
    this.tsMs = batch.tsMs[index] as number;
    const takenMs = takenMsOf(batch, index);
    if (seenMs - takenMs > LATE_MS) this.lateMs = seenMs;
    // A receive time is not by the device's clock, which may be a little slow.
    const sinceMs = Math.min(
      takenMs,
      (batch.receivedMs[index] as number) - (batch.has(index, FLAGS.receiveTimed) ? LATE_MS : 0),
    );
    for (let field = 0; field < slots.length; field++) {
      const slot = slots[field] as number;
      cells[WIDTH * slot + SINCE] = sinceMs;
      if (shape.kinds[field] !== 'number' || ((cells[WIDTH * slot] as number) | UNSAVED) !== NEW_NUMBER) {
        change |= this.#set(slot, liveValue(batch, index, field), UNSAVED);
        continue;
      }
      const value = batch.values[at + field] as number;
      if (cells[WIDTH * slot + VALUE] !== value) change |= CHANGE.number;
      cells[WIDTH * slot + VALUE] = value;
      cells[WIDTH * slot] = NEW_NUMBER;
    }
    if (shape.unavailable !== undefined)
      for (const name of shape.unavailable) change |= this.#setUnavailable(name, sinceMs);
    if (shape.rawOf !== undefined || this.#raws !== undefined) this.#setRaws(shape, slots, batch.values, at);
    for (let field = 0; field < slots.length; field++) {
      const slot = slots[field] as number;
      const learner = this.#learners[slot] as PaceLearner;
      if (learner.seenMs === seenMs) continue;
      const isBacklog = this.lateMs === seenMs && seenMs - learner.seenMs < BACKLOG_GAP_MS;
      if (isBacklog || batch.has(index, FLAGS.unheard)) learner.seenMs = seenMs;
      else
        learner.note(seenMs, {
          value: this.#sampleAt(slot),
          isBundled: slots.length > 1,
          isUnchanged: change === 0,
          sendsOnChange: this.input !== undefined && sendsOnChange(this.input),
        });
    }
    return change;
  }

  /** The metrics of a reading that have a value from a later time, as when a device sends its backlog after a live reading. */
  supersededIn(batch: ReadingBatch, index: number): string[] | undefined {
    const receivedMs = batch.receivedMs[index] as number;
    if (receivedMs - (batch.tsMs[index] as number) <= PROMPT_MS || batch.has(index, FLAGS.receiveTimed))
      return undefined;
    const takenMs = takenMsOf(batch, index);
    const shape = batch.shapes[index] as Shape;
    // A value from after the reading's receipt shows that the site's clock was set back.
    const isLater = (sinceMs: number): boolean => sinceMs > takenMs && sinceMs <= receivedMs;
    const later = this.#names.filter((_, slot) => isLater(this.#cells[WIDTH * slot + SINCE] as number));
    // After a restart the latest values are the saved ones. A new metric is saved as it arrives, so that may be this very reading.
    if (receivedMs - takenMs > LATE_MS && SLOTS.get(shape) === undefined)
      for (const { metrics, seenMs = 0, isDelayed } of this.#recall?.(this.row) ?? [])
        if (!isDelayed && seenMs < receivedMs - 1 && isLater(seenMs - LATE_MS))
          later.push(...metrics.filter((name) => !this.#cells[WIDTH * this.#names.indexOf(name) + SINCE]));
    const names = later.filter(
      (name) => shape.series.some((field) => field.name === name) || shape.unavailable?.includes(name),
    );
    return names.length > 0 ? names : undefined;
  }

  /** Whether a value was over LATE_MS old on arrival, by the device's own clock. */
  get isDelayed(): boolean {
    if (this.lateMs === Number.NEGATIVE_INFINITY) return false;
    if (deviceClockOf(this.row)?.offsetMs) return true;
    return this.#learners.some(
      (learner, slot) => learner && learner.seenMs - LATE_MS > (this.#cells[WIDTH * slot + SINCE] as number),
    );
  }

  /** Visits the available metrics that this process has received. */
  forEachArrival(visit: (metric: string, seenMs: number) => void): void {
    for (const [slot, name] of this.#names.entries()) {
      const { seenMs = Number.NaN } = this.#learners[slot] ?? {};
      const flags = this.#cells[WIDTH * slot] as number;
      if (flags & HAS_VALUE && !(flags & UNAVAILABLE) && Number.isFinite(seenMs)) visit(name, seenMs);
    }
  }

  /** The metrics that this process has received. */
  arrivals(): Required<Arrival>[] {
    const [first] = this.#learners;
    const groups = this.#names.every((_, slot) => this.#learners[slot] === first)
      ? [[first, this.#names] as const]
      : Map.groupBy(this.#names, (_, slot) => this.#learners[slot]);
    const arrivals: Required<Arrival>[] = [];
    for (const [learner, metrics] of groups)
      if (learner && Number.isFinite(learner.seenMs))
        arrivals.push({ metrics, pace: learner.pace, seenMs: Math.round(learner.seenMs) });
    return arrivals;
  }

  get hasRawValues(): boolean {
    return this.#raws !== undefined;
  }

  rawValue(name: string): number | undefined {
    const raw = this.#raws?.[this.#names.indexOf(name)];
    return Number.isNaN(raw) ? undefined : raw;
  }

  /** Applies an out-of-order reading, but only its metrics that have no value yet. Returns and throws as `update` does. */
  fill(batch: ReadingBatch, index: number): number {
    const shape = batch.shapes[index] as Shape;
    let change = 0;
    for (const [field, slot] of (SLOTS.get(shape) ?? this.#addSlots(shape)).entries()) {
      change |= this.#fill(slot, liveValue(batch, index, field));
    }
    return change;
  }

  restore({ metrics, meta, availability }: DeviceEntry): void {
    for (const [name, value] of Object.entries(metrics)) this.#fill(this.#slotOf(name), value);
    this.meta ??= meta;
    this.availability ??= availability;
  }

  /** Like `restore`, but also restores the last-seen time. Does nothing once this process has seen the device. */
  resume(entry: DeviceEntry | undefined): void {
    if (entry?.lastSeenMs === undefined || this.lastSeenMs !== undefined) return;
    this.restore(entry);
    this.tsMs = this.#seenMs = entry.lastSeenMs;
  }

  /** Deletes a metric's value, until a reading has it again. */
  forgetMetric(name: string): void {
    const slot = this.#names.indexOf(name);
    if (slot >= 0) this.#cells[WIDTH * slot] = 0;
  }

  isToggledBy(batch: ReadingBatch, index: number): boolean {
    const { kinds, series, metricCount } = batch.shapes[index] as Shape;
    for (let field = 0; field < metricCount; field++) {
      const value = kinds[field] === 'boolean' ? liveValue(batch, index, field) : undefined;
      if (typeof value === 'boolean' && value !== this.get(series[field]?.name as string)) return true;
    }
    return false;
  }

  /** Null while its sensor is unavailable. */
  get(name: string): MetricValue | null | undefined {
    const slot = this.#names.indexOf(name);
    return slot >= 0 && (this.#cells[WIDTH * slot] as number) & LISTED ? this.#valueAt(slot) : undefined;
  }

  /** Like `get`, but an unavailable metric has the value that it had before. */
  lastValue(name: string): MetricValue | undefined {
    const slot = this.#names.indexOf(name);
    return slot >= 0 && (this.#cells[WIDTH * slot] as number) & HAS_VALUE ? this.#sampleAt(slot) : undefined;
  }

  values(): Values {
    return this.#collect(LISTED, (slot) => this.#valueAt(slot));
  }

  /** The last value of each metric, including unavailable ones. */
  samples(): Record<string, MetricValue> {
    return this.#collect(HAS_VALUE, (slot) => this.#sampleAt(slot));
  }

  /** Visits the values that readings have set since the last call. */
  takeUnsaved(visit: (name: string, value: MetricValue | null) => void): void {
    for (let slot = 0; slot < this.#names.length; slot++) {
      const bits = this.#cells[WIDTH * slot] as number;
      this.#cells[WIDTH * slot] = bits & ~UNSAVED;
      if (bits & UNSAVED) visit(this.#names[slot] as string, this.#valueAt(slot));
    }
  }

  entry(): DeviceEntry {
    const { row, availability, meta, lastSeenMs, input } = this;
    const metrics = this.values();
    const entry: DeviceEntry = { site: row.site, device: row.device, availability, meta, lastSeenMs, metrics };
    for (const name of this.hasRawValues ? this.#names : []) {
      const raw = this.rawValue(name);
      if (raw !== undefined) entry.raw = { ...entry.raw, [name]: raw };
    }
    return input === undefined ? entry : { ...entry, input };
  }

  #collect<T>(mask: number, read: (slot: number) => T): Record<string, T> {
    const found: Record<string, T> = {};
    for (const [slot, name] of this.#names.entries())
      if ((this.#cells[WIDTH * slot] as number) & mask) found[name] = read(slot);
    return found;
  }

  #valueAt(slot: number): MetricValue | null {
    return (this.#cells[WIDTH * slot] as number) & UNAVAILABLE ? null : this.#sampleAt(slot);
  }

  #sampleAt(slot: number): MetricValue {
    return (
      (this.#cells[WIDTH * slot] as number) & NUMBER ? this.#cells[WIDTH * slot + VALUE] : this.#others?.[slot]
    ) as MetricValue;
  }

  #set(slot: number, value: MetricValue, moreBits: number): number {
    const hadValue = ((this.#cells[WIDTH * slot] as number) & HAS_VALUE) !== 0;
    const isSame = hadValue && this.#valueAt(slot) === value;
    this.#cells[WIDTH * slot] = (typeof value === 'number' ? NUMBER : OTHER) | LISTED | moreBits;
    if (typeof value === 'number') this.#cells[WIDTH * slot + VALUE] = value;
    else {
      this.#others ??= new Array(this.#names.length);
      this.#others[slot] = value;
    }
    if (isSame) return 0;
    return CHANGE.state | (typeof value === 'boolean' ? CHANGE.toggle : 0) | (hadValue ? 0 : CHANGE.names);
  }

  #setRaws(
    { rawOf, unavailable, metricCount }: Shape,
    slots: readonly number[],
    values: Float64Array,
    at: number,
  ): void {
    this.#raws ??= this.#names.map(() => Number.NaN);
    const raws = this.#raws;
    for (const slot of slots) raws[slot] = Number.NaN;
    if (unavailable !== undefined) for (const name of unavailable) raws[this.#names.indexOf(name)] = Number.NaN;
    for (let field = 0; rawOf !== undefined && field < rawOf.length; field++)
      raws[this.#names.indexOf(rawOf[field] as string)] = values[at + metricCount + field] as number;
  }

  #fill(slot: number, value: MetricValue | null): number {
    const bits = this.#cells[WIDTH * slot] as number;
    if (bits & HAS_VALUE) return 0;
    if (value !== null) return this.#set(slot, value, bits);
    this.#cells[WIDTH * slot] = bits | UNAVAILABLE | LISTED;
    return 0;
  }

  /** Marks a metric unavailable. If it never had a value here it stays out of `values()`, but is saved to clear its CRDT value. */
  #setUnavailable(name: string, sinceMs: number): number {
    if (this.#names.length >= METRICS_MAX && !this.#names.includes(name)) return 0;
    const slot = this.#slotOf(name);
    const bits = this.#cells[WIDTH * slot] as number;
    this.#cells[WIDTH * slot] = bits | UNAVAILABLE | UNSAVED;
    this.#cells[WIDTH * slot + SINCE] = sinceMs;
    return bits & UNAVAILABLE ? 0 : CHANGE.state;
  }

  #addSlots(shape: Shape, seenMs = Number.NaN): readonly number[] {
    const names = shape.series.slice(0, shape.metricCount).map(({ name }) => name);
    const added = names.filter((name) => !this.#names.includes(name));
    if (added.length > 0 && this.#names.length + added.length > METRICS_MAX) {
      throw new LatticeError('READING_SCHEMA', `${this.row.device} uses more than ${METRICS_MAX} metric names.`);
    }
    this.#add(added);
    const slots = names.map((name) => this.#names.indexOf(name));
    this.#regroup(new Set(slots), seenMs);
    return SLOTS.set(shape, interned(slots));
  }

  /** Gives the metrics of a new kind of message learners that they share with no other metric. Each continues from what is known. */
  #regroup(slots: ReadonlySet<number>, nowMs: number): void {
    const others = new Set(this.#learners.filter((_, slot) => !slots.has(slot)));
    const recalled = [...slots].some((slot) => !this.#learners[slot]) ? this.#recall?.(this.row) : undefined;
    const successors = new Map<PaceLearner | Arrival | undefined, PaceLearner>();
    this.#learners = this.#names.map((name, slot) => {
      const known = this.#learners[slot];
      if (!slots.has(slot) || (known && !others.has(known))) return known;
      const from = known ?? recalled?.findLast(({ metrics }) => metrics.includes(name));
      const seenMs = known || nowMs - (from?.seenMs ?? nowMs) >= RECALLED_GAP_MS ? from?.seenMs : undefined;
      return successors.getOrInsertComputed(from, () => new PaceLearner(from?.pace, seenMs));
    });
  }

  #slotOf(name: string): number {
    if (!this.#names.includes(name)) this.#add([name]);
    return this.#names.indexOf(name);
  }

  #add(names: readonly string[]): void {
    this.#names = interned(this.#names.concat(names));
    this.#cells = this.#cells
      .slice(0, -NO_TIMES.length)
      .concat(...names.map(() => EMPTY_SLOT), this.#cells.slice(-NO_TIMES.length));
  }
}
