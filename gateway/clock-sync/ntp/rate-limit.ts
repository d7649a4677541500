export interface RateLimits {
  /** Bucket size: requests allowed at once from one address. */
  burst: number;
  /** One token is added per interval. */
  intervalMs: number;
  /** Maximum addresses tracked; the least recently seen is evicted. */
  addressesMax: number;
}

export const RATE_LIMITS: RateLimits = { burst: 16, intervalMs: 1_000, addressesMax: 4_096 };

interface Bucket {
  tokens: number;
  filledMs: number;
  isNotified: boolean;
}

/**
 * A token bucket per address. A client over the limit is notified once, then ignored until it has a token again, because source
 * addresses can be spoofed to reflect traffic.
 */
export class RateLimit {
  readonly #limits: RateLimits;
  /** Token buckets by client address, least recently seen first. */
  readonly #buckets = new Map<string, Bucket>();
  #addressesForgotten = 0;

  constructor(limits: RateLimits) {
    this.#limits = limits;
  }

  get addressesForgotten(): number {
    return this.#addressesForgotten;
  }

  take(address: string, nowMs: number): 'allow' | 'tell' | 'drop' {
    const bucket = this.#touch(address, nowMs);
    if (bucket.tokens >= 1) {
      bucket.tokens -= 1;
      bucket.isNotified = false;
      return 'allow';
    }
    if (bucket.isNotified) return 'drop';
    bucket.isNotified = true;
    return 'tell';
  }

  #touch(address: string, nowMs: number): Bucket {
    const { burst, intervalMs, addressesMax } = this.#limits;
    const bucket = this.#buckets.get(address) ?? { tokens: burst, filledMs: nowMs, isNotified: false };
    bucket.tokens = Math.min(burst, bucket.tokens + (nowMs - bucket.filledMs) / intervalMs);
    bucket.filledMs = nowMs;
    this.#buckets.delete(address);
    this.#buckets.set(address, bucket);
    if (this.#buckets.size > addressesMax) {
      for (const oldest of this.#buckets.keys()) {
        this.#buckets.delete(oldest);
        this.#addressesForgotten += 1;
        break;
      }
    }
    return bucket;
  }
}
