import type { Clock } from '../../core/base/time/index.ts';
import type { PolicyRecord } from './catalogue/index.ts';
import { horizonMs } from './horizon.ts';

const AHEAD_MS_MAX = 3_600_000;
const TRUSTED_AFTER_MS = 3_600_000;
const NS_PER_MS = 1_000_000n;

export interface ExpiryClockOptions {
  clock: Clock;
  /** This clock's last persisted time, in Unix ms; undefined for a new store. */
  seenMs: number | undefined;
  /** Called once per distrusted forward jump of the system clock. */
  onAhead?: ((aheadMs: number) => void) | undefined;
}

/**
 * The clock for retention. A false forward jump of the system clock would delete all points, so a jump is trusted only after an
 * hour, by when NTP should have corrected it. Until then, time advances from its old value. After downtime this merely delays
 * expiry.
 */
export class ExpiryClock {
  readonly #options: ExpiryClockOptions;
  /** Wall and monotonic time of the same instant. */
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
      if (monotonicMs - this.#aheadSinceMs < TRUSTED_AFTER_MS) return expectedMs;
    }
    this.#aheadSinceMs = undefined;
    this.#wallMs = wallMs;
    this.#monotonicMs = monotonicMs;
    return wallMs;
  }

  /** The time from which a retention period counts back. In a site's database it lags while rollups still need old points. */
  nowNs(policy?: PolicyRecord): bigint {
    const oldestMs = policy?.durationNs ? horizonMs(policy, this.#options.clock.wallMs()) : undefined;
    if (policy !== undefined && oldestMs !== undefined) return BigInt(oldestMs) * NS_PER_MS + policy.durationNs;
    return BigInt(Math.round(this.nowMs())) * NS_PER_MS;
  }

  /** Advances the clock to a replayed log record's time. A jump counts once the log continues for an hour after it. */
  noteSeen(atMs: number): void {
    if (this.#isSeen && atMs > this.#wallMs + AHEAD_MS_MAX) {
      this.#seenAheadMs ??= atMs;
      if (atMs - this.#seenAheadMs < TRUSTED_AFTER_MS) return;
    }
    this.#seenAheadMs = undefined;
    this.#wallMs = this.#isSeen ? Math.max(this.#wallMs, atMs) : atMs;
    this.#isSeen = true;
  }
}
