/** Overlapping faults of one kind. The most severe active one applies. */
export class ActiveFaults {
  readonly #active: number[] = [];
  #current = 0;

  /** The current severity, or 0 if no fault is active. */
  get current(): number {
    return this.#current;
  }

  /** Starts a fault and returns a function that ends it. */
  begin(severity: number): () => void {
    this.#active.push(severity);
    this.#current = Math.max(...this.#active);
    return () => {
      this.#active.splice(this.#active.indexOf(severity), 1);
      this.#current = Math.max(0, ...this.#active);
    };
  }
}
