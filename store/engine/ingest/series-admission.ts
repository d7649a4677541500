import { HOUR_MS } from '../../../core/base/time/index.ts';

export interface SeriesLimits {
  seriesMax: number;
  newSeriesPerHourMax: number;
}

/**
 * Limits series cardinality and the rate of new series, so that a counter or address in a tag cannot exhaust memory. Points of
 * rejected series are dropped and counted; existing series are unaffected.
 */
export class SeriesAdmission {
  readonly #limits: SeriesLimits;
  #allowance: number;
  #lastMs = Number.NEGATIVE_INFINITY;
  #nowMs = 0;

  constructor(limits: SeriesLimits) {
    this.#limits = limits;
    this.#allowance = limits.newSeriesPerHourMax;
  }

  /** Sets the time (wall or monotonic) for the token bucket, which refills in an hour. */
  at(nowMs: number): void {
    this.#nowMs = nowMs;
  }

  /** The reason to reject a new series, worded like influxd where possible; undefined if it is admitted. */
  refuse(seriesCount: number): string | undefined {
    const { seriesMax, newSeriesPerHourMax } = this.#limits;
    if (seriesCount >= seriesMax) return `max-series-per-database limit exceeded: (${seriesMax})`;
    const passedMs = Math.max(0, this.#nowMs - this.#lastMs);
    this.#lastMs = this.#nowMs;
    this.#allowance = Math.min(newSeriesPerHourMax, this.#allowance + (passedMs / HOUR_MS) * newSeriesPerHourMax);
    if (this.#allowance < 1) return `new series per hour limit exceeded: (${newSeriesPerHourMax})`;
    this.#allowance--;
    return undefined;
  }
}
