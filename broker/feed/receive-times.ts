import { zeroPerShard } from '../persistence/state/index.ts';

/** The most that a receive time may be ahead of the clock. */
export const AHEAD_MS_MAX = 2_000;

/**
 * Gives each message of a shard a distinct millisecond, for TSDBs that keep one sample per series and millisecond. The broker
 * assigns it so that a redelivery has the same time.
 */
export class DistinctReceiveTimes {
  readonly #lastMs = zeroPerShard();

  next(shard: number, nowMs: number): number {
    const receivedMs = Math.max(nowMs, Math.min((this.#lastMs[shard] as number) + 1, nowMs + AHEAD_MS_MAX));
    this.#lastMs[shard] = receivedMs;
    return receivedMs;
  }
}
