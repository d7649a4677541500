import type { SavedClock } from './saved-clock.ts';
import { SYSTEM_TOLERANCE_MS } from './system-clocks.ts';

/** The system clock is presumed wrong if it is more than this far behind the time saved by the previous run. */
const BEHIND_MS_MIN = 60_000;
/** A saved time further ahead than this probably comes from a run with a wrong clock, and is ignored. */
const BEHIND_MS_MAX = 30 * 86_400_000;

/** This machine's system clock as an offset from its monotonic clock, with checks for whether it is wrong. */
export class OwnSystemClock {
  /** System time minus monotonic time. */
  aheadMs: number;
  readonly #plausibleSinceMs: number;
  #recordedMs: number | undefined;

  constructor(start: { monotonicMs: number; wallMs: number; saved: SavedClock | undefined }, plausibleSinceMs: number) {
    const lastMs = start.saved?.lastMs;
    this.aheadMs = start.wallMs - start.monotonicMs;
    this.#plausibleSinceMs = plausibleSinceMs;
    this.#recordedMs = lastMs !== undefined && lastMs - start.wallMs <= BEHIND_MS_MAX ? lastMs : undefined;
  }

  at(monotonicMs: number): number {
    return monotonicMs + this.aheadMs;
  }

  /** The time saved by the previous run, if the system clock is still well behind it; otherwise undefined. */
  recordAheadMs(monotonicMs: number): number | undefined {
    const recordedMs = this.#recordedMs;
    return recordedMs !== undefined && recordedMs - this.at(monotonicMs) > BEHIND_MS_MIN ? recordedMs : undefined;
  }

  isSuspect(monotonicMs: number): boolean {
    return this.at(monotonicMs) < this.#plausibleSinceMs || this.recordAheadMs(monotonicMs) !== undefined;
  }

  /** Discards the time saved by the previous run. Call it when NTP or an operator has set or confirmed the system clock. */
  confirm(): void {
    this.#recordedMs = undefined;
  }

  /** The saved offset of an operator-set time from the system clock. Undefined once the machine has rebooted or its clock was set. */
  pinnedAheadMs(saved: SavedClock | undefined): number | undefined {
    const pin = saved?.pin;
    return pin && Math.abs(pin.systemAheadMs - this.aheadMs) <= SYSTEM_TOLERANCE_MS ? pin.aheadMs : undefined;
  }
}
