import { type BufferRecord, isCounted } from '../buffer/index.ts';

/** Series whose count is remembered; beyond it all begin anew, which keeps a reading more of each. */
const SERIES_MAX = 100_000;

/**
 * Says which readings stay when a buffer is thinned out: every nth of each series. The count goes on from one pass to the next, so that also of
 * series with a single reading in each some go. A device that sends its metrics in turn has a series for each kind of message.
 */
export class Thinning {
  readonly #keepEvery: number;
  readonly #counts = new Map<string, number>();

  constructor(keepEvery: number) {
    this.#keepEvery = keepEvery;
  }

  /** Gaps are not kept as they are: they are united. */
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
