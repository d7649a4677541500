import { build, type Histogram } from 'hdr-histogram-js';

const LATENCY_MS_MAX = 24 * 60 * 60_000;
/** Latencies below this are first counted in an array, which is much cheaper than the histogram's logarithm. */
const SHORT_MS = 2_048;

/** Percentiles over the last one to two periods, from two rotating histograms. */
export class RecentLatency {
  #current = newHistogram();
  #previous = newHistogram();
  readonly #short = new Uint32Array(SHORT_MS);

  record(latencyMs: number): void {
    const wholeMs = Math.min(LATENCY_MS_MAX, Math.max(0, Math.round(latencyMs)));
    if (wholeMs < SHORT_MS) this.#short[wholeMs] = (this.#short[wholeMs] as number) + 1;
    else this.#current.recordValue(wholeMs);
  }

  /** Call once per period. */
  rotate(): void {
    this.#fold();
    [this.#previous, this.#current] = [this.#current, this.#previous];
    this.#current.reset();
  }

  percentiles(): { p50: number; p99: number } {
    this.#fold();
    const both = newHistogram();
    both.add(this.#previous);
    both.add(this.#current);
    return { p50: both.getValueAtPercentile(50), p99: both.getValueAtPercentile(99) };
  }

  #fold(): void {
    for (let wholeMs = 0; wholeMs < SHORT_MS; wholeMs++) {
      const count = this.#short[wholeMs] as number;
      if (count > 0) this.#current.recordValueWithCount(wholeMs, count);
    }
    this.#short.fill(0);
  }
}

function newHistogram(): Histogram {
  return build({ lowestDiscernibleValue: 1, highestTrackableValue: LATENCY_MS_MAX, numberOfSignificantValueDigits: 2 });
}
