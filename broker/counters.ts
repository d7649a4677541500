import { Quotas, RecentPercentiles } from '../core/collections/index.ts';

const US_PER_MS = 1_000;

/** Totals since process start. */
export class Counters {
  published = 0;
  delivered = 0;
  refused = 0;
  dropped = 0;
  readonly quotas = new Quotas();
  readonly #commitsUs: RecentPercentiles;

  /** `windows`: the number of commit latency histograms; rotate() clears the oldest. */
  constructor(windows: number) {
    this.#commitsUs = new RecentPercentiles(windows);
  }

  committed(tookMs: number): void {
    this.#commitsUs.record(Math.max(1, tookMs * US_PER_MS));
  }

  /** p99 over all windows, ms; 0 when nothing was committed. */
  commitP99Ms(): number {
    return this.#commitsUs.percentile(99) / US_PER_MS;
  }

  rotate(): void {
    this.#commitsUs.rotate();
  }
}
