/** Target duration of one rollup query and write. STEP_POINTS is its target number of points. */
const STEP_MS = 1_000;
const STEP_POINTS = 20_000;
/** Maximum buckets per query: one day of minutes. Limited because an empty period may be followed by dense data. */
const BUCKETS_MAX = 1_440;
const BUCKETS_FIRST = 5;
const CHANGE_MAX = 8;

/** Adapts the number of buckets per query: few for dense data, many for sparse data. */
export class Stride {
  #buckets = BUCKETS_FIRST;

  get buckets(): number {
    return this.#buckets;
  }

  note({ points, durationMs }: { points: number; durationMs: number }): void {
    const load = Math.max(points / STEP_POINTS, durationMs / STEP_MS, 1 / CHANGE_MAX);
    const change = Math.max(1 / CHANGE_MAX, 1 / load);
    this.#buckets = Math.min(BUCKETS_MAX, Math.max(1, Math.floor(this.#buckets * change)));
  }

  /** Reduces the buckets per query, after a query was too heavy for the TSDB. Returns false if it is already one bucket. */
  shorten(): boolean {
    if (this.#buckets === 1) return false;
    this.#buckets = Math.max(1, Math.floor(this.#buckets / CHANGE_MAX));
    return true;
  }
}
