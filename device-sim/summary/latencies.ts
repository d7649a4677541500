import { build, decodeFromCompressedBase64, encodeIntoCompressedBase64, type Histogram } from 'hdr-histogram-js';

/** Latency percentiles in ms; all 0 if nothing was recorded. */
export interface Percentiles {
  p50: number;
  p95: number;
  p99: number;
  max: number;
}

const US_PER_MS = 1_000;
const LATENCY_US_MAX = 3_600_000_000;

/** A histogram of latencies up to an hour, with three significant digits, in constant memory. */
export class Latencies {
  readonly #us: Histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: LATENCY_US_MAX,
    numberOfSignificantValueDigits: 3,
  });

  record(latencyMs: number): void {
    this.#us.recordValue(Math.min(LATENCY_US_MAX, Math.max(0, Math.round(latencyMs * US_PER_MS))));
  }

  /** Serializes the histogram, so that another process can merge it with `add`. */
  encode(): string {
    return encodeIntoCompressedBase64(this.#us);
  }

  add(encoded: string): void {
    this.#us.add(decodeFromCompressedBase64(encoded));
  }

  percentiles(): Percentiles {
    const max = this.#us.totalCount === 0 ? 0 : this.#us.maxValue / US_PER_MS;
    // Caps percentiles at the maximum, since the histogram gives a bucket's upper bound, which can exceed every value in it.
    const at = (percent: number): number => Math.min(max, this.#us.getValueAtPercentile(percent) / US_PER_MS);
    return { p50: at(50), p95: at(95), p99: at(99), max };
  }
}
