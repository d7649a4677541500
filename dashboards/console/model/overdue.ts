/** How long a reading may be in flight: a restored link delivers within seconds. */
const WINDOW_MS = 15_000;

/** Counts overdue readings as the sliding-window minimum of missing ones, which excludes those in flight. Times are monotonic ms. */
export class Overdue {
  #samples: { atMs: number; count: number }[] = [];

  add(count: number, nowMs: number): void {
    this.#samples.push({ atMs: nowMs, count });
    // Keeps one sample from before the window, to cover its start.
    while ((this.#samples[1]?.atMs ?? nowMs) < nowMs - WINDOW_MS) this.#samples.shift();
  }

  /** 0 until a full window has been sampled. */
  count(nowMs: number): number {
    const first = this.#samples[0];
    if (first === undefined || nowMs - first.atMs < WINDOW_MS) return 0;
    return Math.min(...this.#samples.map(({ count }) => count));
  }
}
