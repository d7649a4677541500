import { type Timer, VirtualClock } from '../core/base/time/index.ts';

/**
 * One device's own time, in ms since its simulation began, with its timers and its request for an extra reading. It moves only when the
 * device is read or gets a message, so the same code runs live, in a dry run and in history, and timer delays never change a value.
 */
export class Agenda extends VirtualClock {
  /** Called when `nextMs` may have become earlier. */
  onChange: (() => void) | undefined;
  #reportMs = Number.POSITIVE_INFINITY;
  #readMs = Number.NEGATIVE_INFINITY;
  /** Never later than the first timer. */
  #timerMs = Number.POSITIVE_INFINITY;

  /** When a timer or an extra reading is due. */
  get nextMs(): number {
    return Math.min(this.#reportMs, this.#timerMs);
  }

  get isReportDue(): boolean {
    return this.#reportMs <= this.monotonicMs();
  }

  /** A timer takes at least 1 ms, so that a loop of them cannot stop the time. */
  override setTimer(delayMs: number, callback: () => void): Timer {
    const timer = super.setTimer(Math.max(1, delayMs), callback);
    this.#timerMs = Math.min(this.#timerMs, this.monotonicMs() + Math.max(1, delayMs));
    this.onChange?.();
    return timer;
  }

  /** Requests a reading, at least 1 ms after the previous one, whose timestamp it would otherwise share. */
  report(): void {
    this.#reportMs = Math.min(this.#reportMs, Math.max(this.monotonicMs(), this.#readMs + 1));
    this.onChange?.();
  }

  noteRead(): void {
    this.#readMs = this.monotonicMs();
    this.#reportMs = Number.POSITIVE_INFINITY;
  }

  /** Fires the timers that fall due. The time never goes back. */
  advanceTo(elapsedMs: number): void {
    this.advance(Math.max(0, elapsedMs - this.monotonicMs()));
    if (this.#timerMs <= elapsedMs) this.#timerMs = this.nextDueMs() ?? Number.POSITIVE_INFINITY;
  }
}
