import { build, decodeFromCompressedBase64, encodeIntoCompressedBase64, type Histogram } from 'hdr-histogram-js';

/** In ms; all 0 without a value. */
export interface Percentiles {
  p50: number;
  p95: number;
  p99: number;
  max: number;
}

const US_PER_MS = 1_000;
const LATENCY_US_MAX = 3_600_000_000;

/** Durations up to an hour, to three digits, in memory that does not grow with them. */
export class Latencies {
  readonly #us: Histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: LATENCY_US_MAX,
    numberOfSignificantValueDigits: 3,
  });

  record(latencyMs: number): void {
    this.#us.recordValue(Math.min(LATENCY_US_MAX, Math.max(0, Math.round(latencyMs * US_PER_MS))));
  }

  /** For another process; see `add`. */
  encode(): string {
    return encodeIntoCompressedBase64(this.#us);
  }

  add(encoded: string): void {
    this.#us.add(decodeFromCompressedBase64(encoded));
  }

  percentiles(): Percentiles {
    const max = this.#us.totalCount === 0 ? 0 : this.#us.maxValue / US_PER_MS;
    // The histogram gives the upper bound of a bucket, which can exceed every value in it.
    const at = (percent: number): number => Math.min(max, this.#us.getValueAtPercentile(percent) / US_PER_MS);
    return { p50: at(50), p95: at(95), p99: at(99), max };
  }
}
