/**
 * This member's own health score, where 0 is healthy (Lifeguard, section IV-A, "local health multiplier"). A member that gets no
 * responses, or has to refute suspicions, may itself be slow, so it probes less often and waits longer.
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

  /** Factor for periods and timeouts: 1 to max + 1. */
  get multiplier(): number {
    return this.#score + 1;
  }

  note(delta: number): void {
    this.#score = Math.min(this.#max, Math.max(0, this.#score + delta));
  }
}
