/** Values are rounded up to this many significant bits, so a percentile is less than 1% too high. */
const BITS = 8;
const VALUE_MAX = 2 ** 30 - 1;

/**
 * Percentiles of whole numbers over the last few periods. It has the buckets of an HdrHistogram, but keeps only those in use, so
 * that a quiet node does not scan thousands of empty ones for each health report.
 */
export class RecentPercentiles {
  /** Counts by each bucket's highest value, the current period first. */
  readonly #periods: Map<number, number>[];

  constructor(periods: number) {
    this.#periods = Array.from({ length: periods }, () => new Map());
  }

  record(value: number): void {
    const whole = Math.min(VALUE_MAX, Math.max(0, Math.round(value)));
    const bucket = whole | ((1 << Math.max(0, 32 - BITS - Math.clz32(whole))) - 1);
    const counts = this.#periods[0];
    counts?.set(bucket, (counts.get(bucket) ?? 0) + 1);
  }

  /** Starts a period, and forgets the oldest. */
  rotate(): void {
    this.#periods.unshift(new Map());
    this.#periods.pop();
  }

  /** The nearest-rank percentile; 0 without values. */
  percentile(percent: number): number {
    const counts = new Map<number, number>();
    let total = 0;
    for (const period of this.#periods)
      period.forEach((count, bucket) => {
        counts.set(bucket, (counts.get(bucket) ?? 0) + count);
        total += count;
      });
    let above = total - Math.ceil((total * percent) / 100);
    for (const bucket of Uint32Array.from(counts.keys()).sort().reverse()) {
      above -= counts.get(bucket) as number;
      if (above < 0) return bucket;
    }
    return 0;
  }
}
