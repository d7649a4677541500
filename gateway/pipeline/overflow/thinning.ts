import { DEVICES_MAX } from '../../../core/process/index.ts';
import { type BufferRecord, isCounted } from '../buffer/index.ts';

/** Limit on tracked series. On reaching it, all per-series counters are reset, so thinning keeps one extra reading of each series. */
const SERIES_MAX = 5 * DEVICES_MAX;

/**
 * Keeps every nth reading of each series, which is a device and a set of metrics. Counts carry over between passes, so sparse
 * series are thinned too.
 */
export class Thinning {
  readonly #keepEvery: number;
  readonly #counts = new Map<string, number>();

  constructor(keepEvery: number) {
    this.#keepEvery = keepEvery;
  }

  /** Whether thinning keeps the record. Only readings are kept; the caller merges gap records instead. */
  keeps(record: BufferRecord): boolean {
    if (!isCounted(record)) return false;
    const { site, device, metrics } = record.reading;
    const series = `${site}/${device}/${Object.keys(metrics).join()}`;
    const count = this.#counts.get(series) ?? 0;
    if (count === 0 && this.#counts.size >= SERIES_MAX) this.#counts.clear();
    this.#counts.set(series, (count + 1) % this.#keepEvery);
    return count === 0;
  }
}
