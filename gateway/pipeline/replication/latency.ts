import { RecentPercentiles } from '../../../core/collections/index.ts';

/** Latencies in ms over the last one to two periods. */
export class RecentLatency extends RecentPercentiles {
  constructor() {
    super(2);
  }

  percentiles(): { p50: number; p99: number } {
    return { p50: this.percentile(50), p99: this.percentile(99) };
  }
}
