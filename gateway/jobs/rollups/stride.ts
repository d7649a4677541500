/** What one step should take of the store, and bring. */
const STEP_MS = 1_000;
const STEP_POINTS = 20_000;
/** A day of minutes; a time without readings may end anywhere within. */
const BUCKETS_MAX = 1_440;
const BUCKETS_FIRST = 5;
const CHANGE_MAX = 8;

/** How many buckets are computed at once: few where much was measured, many where little was. */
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

  /** For when it was too much for the store; false when it cannot be less. */
  shorten(): boolean {
    if (this.#buckets === 1) return false;
    this.#buckets = Math.max(1, Math.floor(this.#buckets / CHANGE_MAX));
    return true;
  }
}
