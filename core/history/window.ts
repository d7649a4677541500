/*
 * The functions over a window, such as `change(weight, 1h)`, for one metric of one device.
 *
 * Readings are summed up in buckets of a 60th of the window, which lie on a fixed grid of time. The window begins at a bucket's edge, so
 * it is up to one bucket short, and the result depends only on the readings and the time: a window that is refilled from the store gives
 * what the running one gave. A few buckets before the window are kept, for the value at its start and for the sensor's usual pause.
 */
import { DAY_MS, HOUR_MS } from '../base/time/units.ts';
import { evaluate, type Window } from '../protocol/expression/index.ts';
import { type MetricValue, parseValue } from '../protocol/index.ts';
import type { Summary } from './aggregate.ts';
import { Counter } from './consumption/counter.ts';
import { GAP_MS_MIN, heldUntilMs, NEAR_EXTRA } from './means/holds.ts';
import { QUARTER_MS } from './periods.ts';

/** What a metric is, as far as its windows depend on that. */
export interface Traits {
  /** What `count` counts: each occurrence of an event, each reading of a measurement, or the times that a state came on. */
  counts: 'occurrences' | 'readings' | 'starts';
  /** The device reports it only when it changes, so no pause is a gap. */
  isHeld: boolean;
  /** It only rises, apart from resets. */
  isCounter: boolean;
  /** Converts to the unit of the metric's quantity, for `any`. */
  convert?: ((value: number) => number | undefined) | undefined;
  /** Whether a number is a failed probe's code, given the last one that was not. */
  isError?: ((value: number, trusted: number) => boolean) | undefined;
}

const BUCKETS = 60;
/** The buckets that are kept before the window. */
const BEFORE = NEAR_EXTRA + 1;
/** A window is known if its readings cover this share of it. */
const COVERED_MIN = 0.5;
/** A bucket's columns. AREA is the time integral from its first reading to its last, and HITS what it adds to `count`. */
const [FIRST_MS, LAST_MS, FIRST, LAST, MIN, MAX, COUNT, AREA, HITS, WIDTH] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];

export class WindowBuckets {
  readonly stepMs: number;
  /** Readings more than this long before the window are ignored. */
  readonly lookBackMs: number;
  /** The time of the newest reading. */
  lastMs = -Infinity;
  readonly #window: Window;
  readonly #traits: Traits;
  readonly #midnightBefore: (atMs: number) => number;
  #cells = new Float64Array(4 * WIDTH);
  #length = 0;
  /** The result of the last `#baseAt`, from which the next one searches. */
  #base = -1;
  #bucketEndMs = -Infinity;
  #trusted = Number.NaN;

  constructor(window: Window, traits: Traits, midnightBefore: (atMs: number) => number) {
    [this.#window, this.#traits, this.#midnightBefore] = [window, traits, midnightBefore];
    const { span } = window;
    // Every time zone's midnight is on a quarter of an hour.
    this.stepMs = span === 'today' ? QUARTER_MS : Math.ceil(span / BUCKETS);
    const lookBackMs = Math.max(traits.isHeld ? 30 * DAY_MS : DAY_MS, 2 * BUCKETS * this.stepMs);
    this.lookBackMs = Math.ceil(lookBackMs / this.stepMs) * this.stepMs;
  }

  /** Where the window that ends at this time begins. */
  startOf(atMs: number): number {
    const { span } = this.#window;
    return span === 'today' ? this.#midnightBefore(atMs) : (Math.floor((atMs - span) / this.stepMs) + 1) * this.stepMs;
  }

  /** Whether it has all the buckets that it keeps before a window's start, so that earlier readings would change nothing. */
  reachesBefore(startMs: number): boolean {
    return this.#baseAt(startMs) + 1 >= BEFORE;
  }

  /** Readings must come in the order of their timestamps. */
  add(atMs: number, reported: MetricValue): void {
    const value = this.#numberOf(reported);
    if (value === undefined) return;
    const { counts } = this.#traits;
    const pauseMs = atMs - this.lastMs;
    const before = pauseMs < this.lookBackMs ? this.#at(this.#length - 1, LAST) : 0;
    const isStart = value !== 0 && (before === 0 || counts === 'occurrences');
    const hit = counts === 'starts' || this.#window.test ? Number(isStart) : 1;
    if (atMs >= this.#bucketEndMs) this.#open(atMs, value);
    const [cells, at] = [this.#cells, (this.#length - 1) * WIDTH];
    cells[at + AREA]! += cells[at + LAST]! * (atMs - cells[at + LAST_MS]!);
    cells[at + LAST_MS] = this.lastMs = atMs;
    cells[at + LAST] = value;
    cells[at + MIN] = Math.min(cells[at + MIN]!, value);
    cells[at + MAX] = Math.max(cells[at + MAX]!, value);
    cells[at + COUNT]!++;
    cells[at + HITS]! += hit;
  }

  /** A function's value at a time that is not before the newest reading. Undefined without enough data. */
  valueAt(fn: Window['fn'], nowMs: number): number | undefined {
    const startMs = this.startOf(nowMs);
    const base = this.#baseAt(startMs);
    const value =
      fn === 'change' || fn === 'rate' ? this.#change(fn, base, startMs, nowMs) : this.#total(fn, base, startMs, nowMs);
    // Hides the floating-point error of sums and differences.
    return value === undefined ? undefined : Math.round(value * 1e9) / 1e9 + 0;
  }

  #numberOf(reported: MetricValue): number | undefined {
    const { counts, convert, isError } = this.#traits;
    const { test } = this.#window;
    let value = typeof reported === 'string' ? reported && parseValue(reported) : reported;
    if (value === '' || value === null) return undefined;
    if (typeof value === 'number') {
      if (isError?.(value, this.#trusted)) return undefined;
      this.#trusted = value;
      const converted = convert ? convert(value) : value;
      if (converted === undefined) return undefined;
      value = converted;
    }
    if (test === undefined) return typeof value !== 'string' ? Number(value) : counts === 'starts' ? undefined : 1;
    const [left, right] = [value, test.limit].map((each) => ({
      type: 'literal' as const,
      value: typeof each === 'string' ? each.toLowerCase().normalize() : Number(each),
    }));
    const result = evaluate({ type: 'binary', operator: test.operator, left: left!, right: right! }, () => undefined);
    // A text never equals a number.
    return (result as number | undefined) ?? (test.operator === '!=' ? 1 : test.operator === '==' ? 0 : undefined);
  }

  #open(atMs: number, value: number): void {
    if (this.#length * WIDTH === this.#cells.length) {
      const dropped = Math.max(0, this.#baseAt(this.startOf(atMs)) + 1 - BEFORE);
      const kept = this.#cells.subarray(dropped * WIDTH);
      if (dropped < this.#length / 10) this.#cells = new Float64Array(Math.ceil(1.5 * this.#length) * WIDTH);
      this.#cells.set(kept);
      this.#length -= dropped;
      this.#base -= dropped;
    }
    const at = this.#length++ * WIDTH;
    this.#cells
      .fill(atMs, at, at + FIRST)
      .fill(value, at + FIRST, at + COUNT)
      .fill(0, at + COUNT, at + WIDTH);
    this.#bucketEndMs = (Math.floor(atMs / this.stepMs) + 1) * this.stepMs;
  }

  #at(bucket: number, column: number): number {
    return this.#cells[bucket * WIDTH + column] as number;
  }

  /** The last bucket before a time, or -1. */
  #baseAt(startMs: number): number {
    let base = this.#base;
    while (base >= 0 && this.#at(base, FIRST_MS) >= startMs) base--;
    while (base + 1 < this.#length && this.#at(base + 1, FIRST_MS) < startMs) base++;
    this.#base = base;
    return base;
  }

  /** Whether a bucket is recent enough to count. */
  #isKept(bucket: number, startMs: number): boolean {
    return bucket >= 0 && this.#at(bucket, FIRST_MS) >= startMs - this.lookBackMs;
  }

  /** The time until which a bucket's last value counts, by the rule of exports. */
  #untilMs(bucket: number, startMs: number, nowMs: number): number {
    const nextMs = bucket + 1 < this.#length ? this.#at(bucket + 1, FIRST_MS) : nowMs;
    if (this.#traits.isHeld || nextMs - this.#at(bucket, LAST_MS) <= GAP_MS_MIN) return nextMs;
    let first = this.#base + 1;
    while (first > this.#base + 1 - BEFORE && this.#isKept(first - 1, startMs)) first--;
    const summaries: Summary[] = [];
    for (let each = first; each < this.#length; each++) {
      const [timeMs, count, last] = [this.#at(each, FIRST_MS), this.#at(each, COUNT), this.#at(each, LAST)];
      const widthMs = ((this.#at(each, LAST_MS) - timeMs) * count) / Math.max(1, count - 1);
      summaries.push({ timeMs, widthMs, count, last, min: last, max: this.#at(each, MAX), sum: count * last });
    }
    return Math.min(heldUntilMs(summaries, bucket - first, nowMs), nextMs);
  }

  /** From the value at the window's start to the present one. After a gap at the start, from the window's first reading. */
  #change(fn: 'change' | 'rate', base: number, startMs: number, nowMs: number): number | undefined {
    const last = this.#length - 1;
    if (!this.#isKept(last, startMs)) return undefined;
    if (this.#untilMs(last, startMs, nowMs) < nowMs) return undefined;
    const hasBase = this.#isKept(base, startMs) && this.#untilMs(base, startMs, nowMs) >= startMs;
    const fromMs = hasBase ? this.#at(base, LAST_MS) : this.#at(base + 1, FIRST_MS);
    if (nowMs - fromMs < COVERED_MIN * (nowMs - startMs)) return undefined;
    const from = hasBase ? this.#at(base, LAST) : this.#at(base + 1, FIRST);
    const isCounter = this.#traits.isCounter && !this.#window.test;
    const change = (isCounter ? this.#counted(base + 1, fromMs, from) : undefined) ?? this.#at(last, LAST) - from;
    return fn === 'change' || change === 0 ? change : (change * HOUR_MS) / Math.max(1, this.lastMs - fromMs);
  }

  /** A counter's consumption, allowing for resets, rollovers and glitches. Undefined if it has not fallen. */
  #counted(first: number, fromMs: number, from: number): number | undefined {
    const isRising = (bucket: number): boolean =>
      this.#at(bucket, MIN) === this.#at(bucket, FIRST) && this.#at(bucket, MAX) === this.#at(bucket, LAST);
    let fall = first;
    while (
      fall < this.#length &&
      isRising(fall) &&
      this.#at(fall, FIRST) >= (fall > first ? this.#at(fall - 1, LAST) : from)
    )
      fall++;
    if (fall === this.#length) return undefined;
    let sum = 0;
    const counter = new Counter(({ amount }) => {
      sum += amount;
    });
    if (fromMs < this.#at(first, FIRST_MS)) counter.add({ timeMs: fromMs, value: from });
    for (let bucket = first; bucket < this.#length; bucket++) {
      const [firstMs, lastMs] = [this.#at(bucket, FIRST_MS), this.#at(bucket, LAST_MS)];
      // Within a bucket, a total peaks just before it falls.
      const columns = isRising(bucket) ? [FIRST, LAST].slice(0, this.#at(bucket, COUNT)) : [FIRST, MAX, MIN, LAST];
      for (const [at, column] of columns.entries())
        counter.add({
          timeMs: firstMs + ((lastMs - firstMs) * at) / (columns.length - 1 || 1),
          value: this.#at(bucket, column),
        });
    }
    Array.from(counter.end());
    return sum;
  }

  #total(fn: Window['fn'], base: number, startMs: number, nowMs: number): number | undefined {
    const { counts } = this.#traits;
    const hasBase = this.#isKept(base, startMs);
    let [min, max, area, coveredMs, hits, endMs] = [Infinity, -Infinity, 0, 0, 0, -Infinity];
    for (let bucket = hasBase ? base : base + 1; bucket < this.#length; bucket++) {
      const [lastMs, last] = [this.#at(bucket, LAST_MS), this.#at(bucket, LAST)];
      endMs = this.#untilMs(bucket, startMs, nowMs);
      const heldMs = Math.max(0, endMs - Math.max(lastMs, startMs));
      area += last * heldMs;
      coveredMs += heldMs;
      if (bucket === base) {
        if (heldMs > 0 || bucket + 1 === this.#length) min = max = last;
        continue;
      }
      area += this.#at(bucket, AREA);
      coveredMs += lastMs - this.#at(bucket, FIRST_MS);
      hits += this.#at(bucket, HITS);
      min = Math.min(min, this.#at(bucket, MIN));
      max = Math.max(max, this.#at(bucket, MAX));
    }
    if (fn === 'count' && counts === 'readings' && !this.#window.test) return hasBase ? hits : undefined;
    // What has happened is certain, however few readings there are.
    if (fn === 'count' && (hits > 0 || counts === 'occurrences')) return hits;
    if (endMs < nowMs || coveredMs < COVERED_MIN * (nowMs - startMs)) return undefined;
    if (fn === 'mean') return coveredMs > 0 ? area / coveredMs : this.#at(this.#length - 1, LAST);
    return fn === 'count' ? 0 : fn === 'min' ? min : max;
  }
}
