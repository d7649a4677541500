import { RecentPercentiles } from '../../../core/base/structures/index.ts';

/** Percentiles of the latencies, in ms, of the current and the previous period. Each call of `rotate` starts a new period. */
export class RecentLatency extends RecentPercentiles {
  constructor() {
    super(2);
  }

  percentiles(): { p50: number; p99: number } {
    return { p50: this.percentile(50), p99: this.percentile(99) };
  }
}
