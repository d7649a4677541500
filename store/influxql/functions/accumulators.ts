import type { FieldValue } from '../../engine/index.ts';
import { addWhole, type Kind } from '../operators.ts';
import type { ResultValue } from '../result.ts';

/** Lazily reads the other fields and tags selected with a point, which only the points that a selector picks need. */
export interface Origin {
  besideOf(row: unknown): readonly ResultValue[];
}

/** A result point. Without `timeNs`, it gets its window's start time. */
export interface Outcome {
  value: FieldValue;
  timeNs?: bigint;
  beside?: readonly ResultValue[];
}

/** Aggregates the points of one group and time window, in any order. */
export interface Accumulator {
  /** The number of points buffered, for accumulators that keep several. */
  readonly held?: number;
  add(value: FieldValue, timeNs: bigint, row: unknown, origin: Origin): void;
  finish(): Outcome[];
}

type Wins = (value: FieldValue, timeNs: bigint, chosen: FieldValue, chosenNs: bigint) => boolean;

/** Keeps the winning point, breaking ties as influxd does. */
class Selector implements Accumulator {
  #value: FieldValue | undefined;
  #timeNs = 0n;
  #row: unknown;
  #origin: Origin | undefined;
  readonly #wins: Wins;

  constructor(wins: Wins) {
    this.#wins = wins;
  }

  add(value: FieldValue, timeNs: bigint, row: unknown, origin: Origin): void {
    if (this.#value !== undefined && !this.#wins(value, timeNs, this.#value, this.#timeNs)) return;
    this.#value = value;
    this.#timeNs = timeNs;
    this.#row = row;
    this.#origin = origin;
  }

  finish(): Outcome[] {
    if (this.#value === undefined || this.#origin === undefined) return [];
    return [{ value: this.#value, timeNs: this.#timeNs, beside: this.#origin.besideOf(this.#row) }];
  }
}

const WINS: Readonly<Record<string, Wins>> = {
  first: (value, timeNs, chosen, chosenNs) =>
    timeNs < chosenNs || (timeNs === chosenNs && (typeof value === 'boolean' ? value < chosen : value > chosen)),
  last: (value, timeNs, chosen, chosenNs) => timeNs > chosenNs || (timeNs === chosenNs && value > chosen),
  min: (value, timeNs, chosen, chosenNs) => value < chosen || (!(value > chosen) && timeNs < chosenNs),
  max: (value, timeNs, chosen, chosenNs) => value > chosen || (!(value < chosen) && timeNs < chosenNs),
};

class Count implements Accumulator {
  #count = 0;

  add(): void {
    this.#count++;
  }

  finish(): Outcome[] {
    return [{ value: this.#count }];
  }
}

class FloatSum implements Accumulator {
  protected sum = 0;
  protected count = 0;

  add(value: FieldValue): void {
    this.sum += Number(value);
    this.count++;
  }

  finish(): Outcome[] {
    return [{ value: this.sum }];
  }
}

class FloatMean extends FloatSum {
  override finish(): Outcome[] {
    return [{ value: this.sum / this.count }];
  }
}

class WholeSum implements Accumulator {
  protected sum: number | bigint = 0;
  protected count = 0;

  add(value: FieldValue): void {
    this.sum = addWhole(this.sum, value as number | bigint);
    this.count++;
  }

  finish(): Outcome[] {
    return [{ value: this.sum }];
  }
}

class WholeMean extends WholeSum {
  override finish(): Outcome[] {
    return [{ value: Number(this.sum) / this.count }];
  }
}

class Spread implements Accumulator {
  #min: number | bigint = Number.POSITIVE_INFINITY;
  #max: number | bigint = Number.NEGATIVE_INFINITY;
  readonly #isWhole: boolean;

  constructor(kind: Kind) {
    this.#isWhole = kind === 'integer';
  }

  add(value: FieldValue): void {
    if ((value as number) < this.#min) this.#min = value as number;
    if ((value as number) > this.#max) this.#max = value as number;
  }

  finish(): Outcome[] {
    if (this.#isWhole) return [{ value: addWhole(this.#max, -this.#min) }];
    return [{ value: Number(this.#max) - Number(this.#min) }];
  }
}

/** Sample standard deviation; NaN for a single point. Welford 1962. */
class StdDev implements Accumulator {
  #count = 0;
  #mean = 0;
  #squares = 0;

  add(value: FieldValue): void {
    const x = Number(value);
    this.#count++;
    const delta = x - this.#mean;
    this.#mean += delta / this.#count;
    this.#squares += delta * (x - this.#mean);
  }

  finish(): Outcome[] {
    return [{ value: this.#count < 2 ? Number.NaN : Math.sqrt(this.#squares / (this.#count - 1)) }];
  }
}

export interface AccumulatorOptions {
  /** The percentage for percentile, or the count for top and bottom. */
  size?: number;
  /** Whether the query is descending, which changes the point that distinct() sees first. */
  isDescending?: boolean;
}

export function accumulatorsFor(
  name: string,
  kind: Kind,
  { size = 0, isDescending = false }: AccumulatorOptions = {},
): () => Accumulator {
  const wins = WINS[name];
  if (wins !== undefined) return () => new Selector(wins);
  switch (name) {
    case 'count':
      return () => new Count();
    case 'sum':
      return () => (kind === 'integer' ? new WholeSum() : new FloatSum());
    case 'mean':
      return () => (kind === 'integer' ? new WholeMean() : new FloatMean());
    case 'spread':
      return () => new Spread(kind);
    case 'stddev':
      return () => new StdDev();
    case 'median':
      return () => new Collector(median);
    case 'mode':
      return () => new Collector(mode);
    case 'distinct':
      return () => distinct(isDescending);
    case 'percentile':
      return () => new Collector(percentile(size));
    default:
      return () => extremes(name === 'top', size);
  }
}

const NUMERIC_ONLY: ReadonlySet<string> = new Set([
  ...['mean', 'sum', 'spread', 'stddev', 'median', 'percentile', 'integral', 'top', 'bottom'],
  ...['derivative', 'non_negative_derivative', 'difference', 'non_negative_difference', 'moving_average'],
  'cumulative_sum',
]);

export function takesKind(name: string, kind: Kind): boolean {
  if (NUMERIC_ONLY.has(name)) return kind === 'float' || kind === 'integer' || kind === undefined;
  return (name !== 'min' && name !== 'max') || kind !== 'string';
}

interface Sample {
  value: FieldValue;
  timeNs: bigint;
  row: unknown;
  origin: Origin;
}

type Summary = (samples: Sample[]) => Outcome[];

/** Discards the samples that can no longer affect the result. */
type Sieve = (samples: Sample[]) => Sample[];

const SIEVED_MIN = 16;

/** Buffers a window's points for functions that need them all; an optional `sieve` function prunes them along the way. */
class Collector implements Accumulator {
  #samples: Sample[] = [];
  #sievedAt = SIEVED_MIN;
  readonly #summarise: Summary;
  readonly #sieve: Sieve | undefined;

  constructor(summarise: Summary, sieve?: Sieve) {
    this.#summarise = summarise;
    this.#sieve = sieve;
  }

  get held(): number {
    return this.#samples.length;
  }

  add(value: FieldValue, timeNs: bigint, row: unknown, origin: Origin): void {
    this.#samples.push({ value, timeNs, row, origin });
    if (this.#sieve === undefined || this.#samples.length < this.#sievedAt) return;
    this.#samples = this.#sieve(this.#samples);
    this.#sievedAt = Math.max(SIEVED_MIN, 2 * this.#samples.length);
  }

  finish(): Outcome[] {
    return this.#samples.length === 0 ? [] : this.#summarise(this.#samples);
  }
}

const byTime = (a: Sample, b: Sample): number => (a.timeNs < b.timeNs ? -1 : a.timeNs > b.timeNs ? 1 : 0);

const byValue = (a: Sample, b: Sample): number => (a.value < b.value ? -1 : a.value > b.value ? 1 : 0);

const byValueThenTime = (a: Sample, b: Sample): number => byValue(a, b) || byTime(a, b);

function chosen({ value, timeNs, row, origin }: Sample): Outcome {
  return { value, timeNs, beside: origin.besideOf(row) };
}

const median: Summary = (samples) => {
  samples.sort(byValue);
  const middle = samples.length >> 1;
  const high = Number((samples[middle] as Sample).value);
  if (samples.length % 2 === 1) return [{ value: high }];
  const low = Number((samples[middle - 1] as Sample).value);
  return [{ value: low + (high - low) / 2 }];
};

/** The most frequent value, the earliest on a tie. As in influxd, all-unique values give the smallest, and tied booleans give true. */
const mode: Summary = (samples) => {
  if (typeof samples[0]?.value === 'boolean') {
    return [{ value: 2 * samples.filter(({ value }) => value === true).length >= samples.length }];
  }
  samples.sort(byValueThenTime);
  let best = samples[0] as Sample;
  let bestCount = 1;
  for (let start = 0; start < samples.length;) {
    const first = samples[start] as Sample;
    let end = start + 1;
    while (end < samples.length && byValue(samples[end] as Sample, first) === 0) end++;
    const count = end - start;
    if (count > 1 && (count > bestCount || (count === bestCount && first.timeNs <= best.timeNs))) {
      best = first;
      bestCount = count;
    }
    start = end;
  }
  return [{ value: best.value }];
};

/** Each value once, with the time at which the query's scan order first meets it. */
function distinct(isDescending: boolean): Collector {
  const order = (a: Sample, b: Sample): number => byTime(a, b) || byValue(a, b);
  const firsts: Sieve = (samples) => {
    samples.sort(isDescending ? (a, b) => byTime(b, a) : byTime);
    const seen = new Set<FieldValue>();
    return samples.filter(({ value }) => !seen.has(value) && seen.add(value));
  };
  const summary: Summary = (samples) =>
    firsts(samples)
      .sort(order)
      .map(({ value, timeNs }) => ({ value, timeNs }));
  return new Collector(summary, firsts);
}

/** percentile(), by the nearest-rank method. */
function percentile(percent: number): Summary {
  return (samples) => {
    samples.sort(byValueThenTime);
    const sample = samples[Math.floor((samples.length * percent) / 100 + 0.5) - 1];
    return sample === undefined ? [] : [chosen(sample)];
  };
}

/** top and bottom; the earlier point wins a tie. */
function extremes(isTop: boolean, count: number): Collector {
  const best: Sieve = (samples) =>
    samples.sort((a, b) => (isTop ? byValue(b, a) : byValue(a, b)) || byTime(a, b)).slice(0, count);
  return new Collector((samples) => best(samples).sort(byTime).map(chosen), best);
}
