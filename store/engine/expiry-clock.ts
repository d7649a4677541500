import type { Clock } from '../../core/time/index.ts';
import type { PolicyRecord } from './catalogue/index.ts';
import { horizonMs } from './horizon.ts';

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
  #isSeen: boolean;
  #seenAheadMs: number | undefined;

  constructor(options: ExpiryClockOptions) {
    const { clock, seenMs = clock.wallMs() } = options;
    this.#options = options;
    this.#wallMs = seenMs;
    this.#isSeen = options.seenMs !== undefined;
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

  /** For a policy, the time from which its duration is counted back. In a site's database it lags while points must be kept. */
  nowNs(policy?: PolicyRecord): bigint {
    const oldestMs = policy?.durationNs ? horizonMs(policy, this.#options.clock.wallMs()) : undefined;
    if (policy !== undefined && oldestMs !== undefined) return BigInt(oldestMs) * NS_PER_MS + policy.durationNs;
    return BigInt(Math.round(this.nowMs())) * NS_PER_MS;
  }

  /** The store was at work at that time, as its log shows. A jump counts once the log has gone on for an hour after it. */
  noteSeen(atMs: number): void {
    if (this.#isSeen && atMs > this.#wallMs + AHEAD_MS_MAX) {
      this.#seenAheadMs ??= atMs;
      if (atMs - this.#seenAheadMs < BELIEVED_AFTER_MS) return;
    }
    this.#seenAheadMs = undefined;
    this.#wallMs = this.#isSeen ? Math.max(this.#wallMs, atMs) : atMs;
    this.#isSeen = true;
  }
}
