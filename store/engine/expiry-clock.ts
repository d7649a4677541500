import type { Clock } from '../../core/time/index.ts';

const AHEAD_MS_MAX = 3_600_000;
const BELIEVED_AFTER_MS = 3_600_000;
const NS_PER_MS = 1_000_000n;

export interface ExpiryClockOptions {
  clock: Clock;
  /** What it said when the store was last at work, in ms since 1970; undefined for a new store. */
  seenMs: number | undefined;
  /** Told once each time that the machine's clock is not believed. */
  onAhead?: ((aheadMs: number) => void) | undefined;
}

/**
 * What time it is for whatever depends on the age of points. A clock that is suddenly far ahead would have all of them deleted: it is
 * believed once it has been so for an hour, by when NTP has put a wrong one right. Until then time goes on from what it was. For a store
 * that was away this means only that it deletes later.
 */
export class ExpiryClock {
  readonly #options: ExpiryClockOptions;
  /** Two readings of the same moment. */
  #wallMs: number;
  #monotonicMs: number;
  #aheadSinceMs: number | undefined;

  constructor(options: ExpiryClockOptions) {
    const { clock, seenMs = clock.wallMs() } = options;
    this.#options = options;
    this.#wallMs = seenMs;
    this.#monotonicMs = clock.monotonicMs();
  }

  nowMs(): number {
    const { clock, onAhead } = this.#options;
    const wallMs = clock.wallMs();
    const monotonicMs = clock.monotonicMs();
    const expectedMs = this.#wallMs + monotonicMs - this.#monotonicMs;
    if (wallMs > expectedMs + AHEAD_MS_MAX) {
      if (this.#aheadSinceMs === undefined) onAhead?.(wallMs - expectedMs);
      this.#aheadSinceMs ??= monotonicMs;
      if (monotonicMs - this.#aheadSinceMs < BELIEVED_AFTER_MS) return expectedMs;
    }
    this.#aheadSinceMs = undefined;
    this.#wallMs = wallMs;
    this.#monotonicMs = monotonicMs;
    return wallMs;
  }

  nowNs(): bigint {
    return BigInt(Math.round(this.nowMs())) * NS_PER_MS;
  }
}
