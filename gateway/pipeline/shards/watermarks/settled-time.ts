/** Looks that are remembered; at two a second they reach back for ten minutes of a store that is away. */
const LOOKS_MAX = 1_200;

/** Tells from looks at the buffer's end, and at how far it is in the store, up to which time all that came is stored. */
export class SettledTime {
  /** In order, from the oldest that is not settled on. */
  readonly #looks: { position: number; atMs: number }[] = [];
  #settledMs = 0;

  /** At this time, ms, every record below `nextPosition` was there, and those below `storedPosition` are stored. Returns the time. */
  look(nextPosition: number, storedPosition: number, atMs: number): number {
    // The clock was set back: what was said of a later time does not hold.
    if (atMs < (this.#looks.at(-1)?.atMs ?? this.#settledMs)) {
      this.#looks.length = 0;
      this.#settledMs = 0;
    }
    // Too many: the oldest go, and the time stands still until a later one is settled.
    if (this.#looks.length >= LOOKS_MAX) this.#looks.shift();
    this.#looks.push({ position: nextPosition, atMs });
    while (this.#looks[0] !== undefined && this.#looks[0].position <= storedPosition) {
      this.#settledMs = Math.max(this.#settledMs, this.#looks[0].atMs);
      this.#looks.shift();
    }
    return this.#settledMs;
  }
}
