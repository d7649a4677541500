import type { Clock } from '../../../core/base/time/index.ts';
import { BODY_BYTES_MAX } from '../../../core/hub/envelope.ts';

const BYTES_PER_MS = 2_048;
const BURST_BYTES = 2 * BODY_BYTES_MAX;
/** A fixed charge for each request, on top of its size. It limits a site to 32 requests a second. */
const REQUEST_BYTES = 64_000;
const IN_FLIGHT_MAX = 16;

/** One site's share of a hub's node: a token bucket of bytes, and a limit on the requests in flight. */
export class Allowance {
  readonly #clock: Clock;
  /** When the bucket will be full again. */
  #fullMs = Number.NEGATIVE_INFINITY;
  #requests = 0;
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the work, or resolves with undefined if the site is over a limit. */
  async run<T>(bytes: number, work: () => Promise<T>): Promise<T | undefined> {
    const spentBytes = (this.#fullMs - this.#clock.monotonicMs()) * BYTES_PER_MS;
    if (Math.max(spentBytes, this.#bytes) + bytes > BURST_BYTES || this.#requests >= IN_FLIGHT_MAX) return undefined;
    this.charge(REQUEST_BYTES + bytes);
    this.#requests++;
    this.#bytes += bytes;
    try {
      return await work();
    } finally {
      this.#requests--;
      this.#bytes -= bytes;
    }
  }

  charge(bytes: number): void {
    this.#fullMs = Math.max(this.#fullMs, this.#clock.monotonicMs()) + bytes / BYTES_PER_MS;
  }
}
