import { zeroPerShard } from '../persistence/state/index.ts';

/** The most that a receive time may be ahead of the clock. */
export const AHEAD_MS_MAX = 2_000;

/**
 * Gives each message of a shard its own millisecond, for stores that keep one sample of a series per millisecond. The broker does
 * this, and not a gateway, because the time must be the same when a message is delivered again.
 */
export class DistinctReceiveTimes {
  readonly #lastMs = zeroPerShard();

  next(shard: number, nowMs: number): number {
    const receivedMs = Math.max(nowMs, Math.min((this.#lastMs[shard] as number) + 1, nowMs + AHEAD_MS_MAX));
    this.#lastMs[shard] = receivedMs;
    return receivedMs;
  }
}
