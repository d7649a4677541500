import type { Clock } from '../../../../core/time/index.ts';

export const REFUSAL_REASONS = [
  /** No packet of ours, or a message that does not fit; the detail says what. */
  'malformed',
  /** Longer than a packet may be. */
  'oversized',
  /** Its tag is not of our site's key. */
  'forged',
  /** It came before. */
  'replayed',
  /** Meant for another gateway. */
  'misdirected',
  /** Its sender is not agreed on. */
  'nobody',
] as const;
export type RefusalReason = (typeof REFUSAL_REASONS)[number];

export interface Refusal {
  reason: RefusalReason;
  detail: string;
  /** host:port, or the name of the connection's other end. */
  address: string;
  /** As the packet claims; undefined when it does not say. */
  claims: string | undefined;
}

/** The same address is told of again after so long; the counters tell the rest. */
const TELL_EVERY_MS = 60_000;
const ADDRESSES_MAX = 256;

/** Counts what was refused, and tells of each address and reason once a minute. */
export class Refusals {
  readonly counts = Object.fromEntries(REFUSAL_REASONS.map((reason) => [reason, 0])) as Record<RefusalReason, number>;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #tell: (refusal: Refusal) => void;
  /** When each was last told of, the oldest first. */
  readonly #told = new Map<string, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, tell: (refusal: Refusal) => void) {
    this.#clock = clock;
    this.#tell = tell;
  }

  add(refusal: Refusal): void {
    this.counts[refusal.reason] += 1;
    const nowMs = this.#clock.monotonicMs();
    // The port of a sender that makes itself up is another each time.
    const key = `${refusal.reason} ${refusal.address.replace(/:\d+$/, '')}`;
    const toldMs = this.#told.get(key);
    if (toldMs !== undefined && nowMs - toldMs < TELL_EVERY_MS) return;
    const [oldest] = this.#told.entries();
    if (toldMs === undefined && oldest !== undefined && this.#told.size >= ADDRESSES_MAX) {
      // A flood from ever new addresses fills the log no faster than the bound per minute.
      if (nowMs - oldest[1] < TELL_EVERY_MS) return;
      this.#told.delete(oldest[0]);
    }
    this.#told.delete(key);
    this.#told.set(key, nowMs);
    this.#tell(refusal);
  }
}
