/**
 * How well this member does itself: 0 is well (Lifeguard, section IV-A, "local health multiplier"). Whoever hears no answers, from
 * nobody, or has to refute that it is dead, may be the one that is slow: it then probes less often and waits longer.
 */
export class LocalHealth {
  readonly #max: number;
  #score = 0;

  constructor(max: number) {
    this.#max = max;
  }

  get score(): number {
    return this.#score;
  }

  /** By what periods and time-outs are stretched: 1 to max + 1. */
  get multiplier(): number {
    return this.#score + 1;
  }

  note(delta: number): void {
    this.#score = Math.min(this.#max, Math.max(0, this.#score + delta));
  }
}
