import type { FieldValue } from '../../engine/index.ts';
import type { Accumulator, Origin, Outcome } from './accumulators.ts';

export interface Sample {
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
export class Collector implements Accumulator {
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

export const median: Summary = (samples) => {
  samples.sort(byValue);
  const middle = samples.length >> 1;
  const high = Number((samples[middle] as Sample).value);
  if (samples.length % 2 === 1) return [{ value: high }];
  const low = Number((samples[middle - 1] as Sample).value);
  return [{ value: low + (high - low) / 2 }];
};

/** The most frequent value, the earliest on a tie. As in influxd, all-unique values give the smallest, and tied booleans give true. */
export const mode: Summary = (samples) => {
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
export function distinct(isDescending: boolean): Collector {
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
export function percentile(percent: number): Summary {
  return (samples) => {
    samples.sort(byValueThenTime);
    const sample = samples[Math.floor((samples.length * percent) / 100 + 0.5) - 1];
    return sample === undefined ? [] : [chosen(sample)];
  };
}

/** top and bottom; the earlier point wins a tie. */
export function extremes(isTop: boolean, count: number): Collector {
  const best: Sieve = (samples) =>
    samples.sort((a, b) => (isTop ? byValue(b, a) : byValue(a, b)) || byTime(a, b)).slice(0, count);
  return new Collector((samples) => best(samples).sort(byTime).map(chosen), best);
}
