export interface SeriesLimits {
  seriesMax: number;
  newSeriesPerHourMax: number;
}

const MS_PER_HOUR = 3_600_000;

/**
 * Lets new series in up to a number in all and a rate: a device that puts a counter or an address into a tag would otherwise
 * fill the memory with names. What is refused is quarantined, and what is known is taken as before.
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

  /** Tells the time, wall or monotonic, of what comes next. A token bucket: an hour without new series fills it. */
  at(nowMs: number): void {
    this.#nowMs = nowMs;
  }

  /** Why a new series is refused, in influxd's words where it has some; undefined when it may come. */
  refuse(seriesCount: number): string | undefined {
    const { seriesMax, newSeriesPerHourMax } = this.#limits;
    if (seriesCount >= seriesMax) return `max-series-per-database limit exceeded: (${seriesMax})`;
    const passedMs = Math.max(0, this.#nowMs - this.#lastMs);
    this.#lastMs = this.#nowMs;
    this.#allowance = Math.min(newSeriesPerHourMax, this.#allowance + (passedMs / MS_PER_HOUR) * newSeriesPerHourMax);
    if (this.#allowance < 1) return `new series per hour limit exceeded: (${newSeriesPerHourMax})`;
    this.#allowance--;
    return undefined;
  }
}
