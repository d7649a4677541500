import type { Clock, Timer } from './clock.ts';

interface Pending {
  dueMs: number;
  callback: () => void;
}

/** A manually advanced clock for tests and simulations. Timers fire in order of due time. */
export class VirtualClock implements Clock {
  #monotonicMs = 0;
  #wallOffsetMs: number;
  /** In order of creation, which decides between timers that are due together. */
  readonly #pending = new Set<Pending>();
  /** Caches the timer that is due first. The cached value is valid only while that timer is still in `#pending`. */
  #first: Pending | undefined;

  constructor(wallMs = 1_700_000_000_000) {
    this.#wallOffsetMs = wallMs;
  }

  monotonicMs(): number {
    return this.#monotonicMs;
  }

  wallMs(): number {
    return this.#monotonicMs + this.#wallOffsetMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const pending: Pending = { dueMs: this.#monotonicMs + Math.max(0, delayMs), callback };
    this.#pending.add(pending);
    if (this.#first !== undefined && pending.dueMs < this.#first.dueMs) this.#first = pending;
    return { cancel: () => this.#pending.delete(pending) };
  }

  /** Sets only the wall clock, as an operator or NTP would. */
  setWallMs(wallMs: number): void {
    this.#wallOffsetMs = wallMs - this.#monotonicMs;
  }

  /** Advances both clocks, firing the timers that fall due. */
  advance(durationMs: number): void {
    const endMs = this.#monotonicMs + durationMs;
    for (let next = this.#next(); next !== undefined && next.dueMs <= endMs; next = this.#next()) {
      this.#pending.delete(next);
      this.#monotonicMs = next.dueMs;
      next.callback();
    }
    this.#monotonicMs = endMs;
  }

  /** Monotonic time; undefined if no timer is set. */
  nextDueMs(): number | undefined {
    return this.#next()?.dueMs;
  }

  #next(): Pending | undefined {
    if (this.#first !== undefined && this.#pending.has(this.#first)) return this.#first;
    let first: Pending | undefined;
    for (const pending of this.#pending) if (first === undefined || pending.dueMs < first.dueMs) first = pending;
    this.#first = first;
    return first;
  }
}
