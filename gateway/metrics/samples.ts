import type { Value } from '../../core/protocol/expression/index.ts';
import type { DeviceRow } from '../series/index.ts';

/** A metric's latest value (null if unavailable), its timestamp and receive time, and the time since its previous value (0 if none). */
export type Sample = [value: number | string | null, tsMs: number, seenMs: number, gapMs: number];

/** One metric of a device (`key` is `site/device`), and the leaf of the device's CRDT document that holds its sample. */
export interface Input {
  key: string;
  metric: string;
  leaf: string;
}
export const inputOf = (key: string, metric: string): Input => ({ key, metric, leaf: `=sample.${metric}` });

export interface Moment {
  tsMs: number;
  seenMs: number;
  isLive: boolean;
}

/** A sample may be this much newer than the reading that uses it, since clocks differ and shards are read independently. */
const AHEAD_MS_MAX = 5_000;
/** No silence limit is shorter, so a younger sample needs no lookup. */
const FRESH_MS = 10_000;

export interface SampleLeaves {
  isFresh(input: Input, ageMs: number): boolean;
  isEvent(input: Input): boolean;
  /** Converts a value that was received at `seenMs` to the calibration at `atMs`. */
  recalibrated(input: Input, value: number, seenMs: number, atMs: number): number;
  get(key: string, leaf: string): unknown;
  set(key: string, leaf: string, sample: Sample): void;
}

/**
 * The latest values of the metrics that formulas read, each with its own time. A gateway keeps those that it ingests, and saves them
 * in the CRDT state with the device's latest values, for other gateways and for a restart.
 */
export class Samples {
  readonly #leaves: SampleLeaves;
  readonly #own = new Map<string, { row: DeviceRow; samples: Map<string, Sample>; unsaved: Set<string> }>();

  constructor(leaves: SampleLeaves) {
    this.#leaves = leaves;
  }

  /** Returns a copy that can read this object's samples. Samples added to the copy are not saved, and do not affect this object. */
  fork(): Samples {
    return new Samples({ ...this.#leaves, get: (key, leaf) => this.find({ key, leaf, metric: '' }), set() {} });
  }

  note(row: DeviceRow, input: Input, value: Value, { tsMs, seenMs, isLive }: Moment): void {
    const [own, saved] = [this.#local(input), this.#saved(input)];
    const [, lastMs = tsMs, lastSeenMs = seenMs, knownMs = 0] = own ?? saved ?? [];
    // An older reading replaces a sample only in a replay, after the clock was set back, or if the sample is a seed.
    const mayGoBack = seenMs < lastSeenMs ? own === undefined || isLive : own === undefined && knownMs === 0;
    if (tsMs < lastMs && !mayGoBack) return;
    const gapMs = tsMs > lastMs ? Math.ceil(tsMs - lastMs) : knownMs;
    let device = this.#own.get(row.key);
    if (device?.row !== row) {
      device = { row, samples: new Map(), unsaved: new Set() };
      this.#own.set(row.key, device);
    }
    device.samples.set(input.leaf, [value ?? null, tsMs, seenMs, gapMs]);
    if (isLive || seenMs >= (saved?.[2] ?? 0)) device.unsaved.add(input.leaf);
  }

  /** Starts an input from its device's latest value and last-seen time, so that a new formula need not wait for its next report. */
  seed({ key, leaf }: Input, value: Value, seenMs: number): void {
    this.#leaves.set(key, leaf, [value ?? null, seenMs, seenMs, 0]);
  }

  /** Makes an input unavailable until its next reading, if `isDeleted` holds for its sample. */
  discard(key: string, metric: string, isDeleted: (sample: Sample) => boolean): void {
    const input = inputOf(key, metric);
    const sample = this.find(input);
    if (sample === undefined || !isDeleted(sample)) return;
    const unavailable = sample.with(0, null) as Sample;
    this.#own.get(key)?.samples.set(input.leaf, unavailable);
    this.#leaves.set(key, input.leaf, unavailable);
  }

  save(key: string): void {
    const device = this.#own.size === 0 ? undefined : this.#own.get(key);
    if (device === undefined) return;
    for (const leaf of device.unsaved) this.#leaves.set(key, leaf, device.samples.get(leaf) as Sample);
    device.unsaved.clear();
  }

  /** The sample to use at `tsMs`. A replay prefers the one that it has read itself, as the saved one may be from later. */
  find(input: Input, tsMs = Number.POSITIVE_INFINITY): Sample | undefined {
    const [own, saved] = [this.#local(input), this.#saved(input)];
    return own === undefined || (saved !== undefined && saved[2] > own[2] && saved[1] <= tsMs) ? saved : own;
  }

  /** The input's value at a timestamp; undefined if it was stale or unavailable then, or only a later value is known. */
  valueAt(input: Input, tsMs: number, maxAgeMs: number | undefined): Value {
    const sample = this.find(input, tsMs);
    if (sample === undefined || sample[1] > tsMs + AHEAD_MS_MAX) return undefined;
    const value = this.#fresh(input, sample, tsMs - sample[1], maxAgeMs);
    // A new calibration reaches the result at once, not with the input's next reading, so that consumption knows when a total steps.
    return typeof value === 'number' && tsMs > sample[2]
      ? this.#leaves.recalibrated(input, value, sample[2], tsMs)
      : value;
  }

  /** The input's latest value, if it was still arriving at a receive time. */
  valueSeenAt(input: Input, seenMs: number, maxAgeMs: number | undefined): Value {
    const sample = this.find(input);
    return sample && this.#fresh(input, sample, seenMs - sample[2], maxAgeMs);
  }

  #local({ key, leaf }: Input): Sample | undefined {
    const device = this.#own.get(key);
    // A row is deleted when its device is removed or its shard moves to another gateway.
    if (device?.row.isDeleted) this.#own.delete(key);
    return device?.row.isDeleted ? undefined : device?.samples.get(leaf);
  }

  #saved({ key, leaf }: Input): Sample | undefined {
    const sample = this.#leaves.get(key, leaf);
    return Array.isArray(sample) ? (sample as Sample) : undefined;
  }

  #fresh(input: Input, [value]: Sample, ageMs: number, maxAgeMs: number | undefined): Value {
    // Outside its own reading an event is an empty text: it equals no other text and is no number, but its windows still have a value.
    if (this.#leaves.isEvent(input)) return '';
    const isFresh =
      maxAgeMs === undefined ? ageMs <= FRESH_MS || this.#leaves.isFresh(input, ageMs) : ageMs <= maxAgeMs;
    return isFresh ? (value ?? undefined) : undefined;
  }
}
