import type { Clock } from '../../../../core/base/time/index.ts';

const REFUSAL_REASONS = [
  /** An invalid packet or message; the detail says why. */
  'malformed',
  'oversized',
  /** The HMAC does not match our site's key. */
  'forged',
  'replayed',
  'misdirected',
  /** The sender is not a member. */
  'nobody',
] as const;
export type RefusalReason = (typeof REFUSAL_REASONS)[number];

export interface Refusal {
  reason: RefusalReason;
  detail: string;
  /** host:port, or the peer's name for a connection. */
  address: string;
  /** The claimed sender, if the packet names one. */
  claims: string | undefined;
}

/** Minimum interval between log reports of rejected packets from one address. Rejections in between are only counted. */
const NOTIFY_INTERVAL_MS = 60_000;
const ADDRESSES_MAX = 256;

/** Counts rejected packets, and reports each address and reason at most once a minute. */
export class Refusals {
  readonly counts = Object.fromEntries(REFUSAL_REASONS.map((reason) => [reason, 0])) as Record<RefusalReason, number>;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #notify: (refusal: Refusal) => void;
  /** When a rejection was last reported, by reason and host, oldest first. */
  readonly #reportedAtMs = new Map<string, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, tell: (refusal: Refusal) => void) {
    this.#clock = clock;
    this.#notify = tell;
  }

  add(refusal: Refusal): void {
    this.counts[refusal.reason] += 1;
    const nowMs = this.#clock.monotonicMs();
    // Ignore the port, which a spoofing sender varies.
    const key = `${refusal.reason} ${refusal.address.replace(/:\d+$/, '')}`;
    const toldMs = this.#reportedAtMs.get(key);
    if (toldMs !== undefined && nowMs - toldMs < NOTIFY_INTERVAL_MS) return;
    const [oldest] = this.#reportedAtMs.entries();
    if (toldMs === undefined && oldest !== undefined && this.#reportedAtMs.size >= ADDRESSES_MAX) {
      // A flood from many addresses logs at most ADDRESSES_MAX lines a minute.
      if (nowMs - oldest[1] < NOTIFY_INTERVAL_MS) return;
      this.#reportedAtMs.delete(oldest[0]);
    }
    this.#reportedAtMs.delete(key);
    this.#reportedAtMs.set(key, nowMs);
    this.#notify(refusal);
  }
}
