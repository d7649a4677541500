/** The rate of a remote counter that resets to 0 when its process restarts. */
export class CounterRate {
  #last: { total: number; atMs: number } | undefined;
  #perS: number | null = null;

  /** Returns the rate per second since the previous sample; null for the first sample or after a reset. */
  update(total: number, atMs: number): number | null {
    const last = this.#last;
    if (last !== undefined && atMs <= last.atMs) return this.#perS;
    this.#perS = last === undefined || total < last.total ? null : ((total - last.total) * 1_000) / (atMs - last.atMs);
    this.#last = { total, atMs };
    return this.#perS;
  }
}
