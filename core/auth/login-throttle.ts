import { hash } from 'node:crypto';
import { isIPv6 } from 'node:net';
import type { Clock } from '../base/time/index.ts';

/** Failed attempts per name and network in one window. */
const NAME_TRIES_MAX = 10;
/** Failed attempts per network in one window. */
const NETWORK_TRIES_MAX = 100;
const WINDOW_MS = 30_000;
const BUCKETS_MAX = 10_000;

interface Bucket {
  tries: number;
  sinceMs: number;
}

/**
 * Counts failed logins per network and name, so that one misconfigured device does not lock out users at the same address, and
 * per network with a higher limit, so that varying the name does not help. Unknown names count the same, or the throttle would
 * reveal which names exist. A full table evicts its oldest entry.
 */
export class LoginThrottle {
  readonly #clock: Clock;
  readonly #buckets = new Map<string, Bucket>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** 0 if the address may try this name now. */
  waitMs(address: string, username: string): number {
    const network = networkOf(address);
    return Math.max(this.#waitMs(nameKey(network, username), NAME_TRIES_MAX), this.#waitMs(network, NETWORK_TRIES_MAX));
  }

  /**
   * Counts an attempt before its outcome is known, so that parallel attempts cannot exceed the limit. Returns a function that
   * undoes the count after a successful login.
   */
  tried(address: string, username: string): () => void {
    const network = networkOf(address);
    const counted = [this.#count(nameKey(network, username)), this.#count(network)];
    return () => {
      for (const bucket of counted) bucket.tries -= 1;
    };
  }

  #waitMs(key: string, triesMax: number): number {
    const bucket = this.#current(key);
    if (bucket === undefined || bucket.tries < triesMax) return 0;
    return bucket.sinceMs + WINDOW_MS - this.#clock.monotonicMs();
  }

  #count(key: string): Bucket {
    const bucket = this.#current(key) ?? { tries: 0, sinceMs: this.#clock.monotonicMs() };
    bucket.tries += 1;
    if (!this.#buckets.has(key) && this.#buckets.size >= BUCKETS_MAX) {
      const oldest = this.#buckets.keys().next().value;
      if (oldest !== undefined) this.#buckets.delete(oldest);
    }
    this.#buckets.set(key, bucket);
    return bucket;
  }

  #current(key: string): Bucket | undefined {
    const bucket = this.#buckets.get(key);
    if (bucket === undefined || this.#clock.monotonicMs() - bucket.sinceMs < WINDOW_MS) return bucket;
    this.#buckets.delete(key);
    return undefined;
  }
}

/** Builds a throttle key. The name is hashed, because unauthenticated clients can send names of up to 64 KiB. */
function nameKey(network: string, username: string): string {
  return `${network} ${hash('sha256', username, 'base64')}`;
}

const IPV6_GROUPS = 8;
const IPV6_NETWORK_GROUPS = 4;

/** The addresses that one client controls: an IPv4 address, or an IPv6 /64 (RFC 6177). */
export function networkOf(address: string): string {
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[1];
  if (mapped !== undefined) return mapped;
  if (!isIPv6(address)) return address;
  const [head = '', tail] = address.replace(/%.*$/, '').split('::');
  const first = head === '' ? [] : head.split(':');
  const last = tail === undefined || tail === '' ? [] : tail.split(':');
  const zeros = new Array<string>(Math.max(0, IPV6_GROUPS - first.length - last.length)).fill('0');
  return `${[...first, ...zeros, ...last].slice(0, IPV6_NETWORK_GROUPS).join(':')}::/64`;
}
