import type { Clock } from '../../../core/base/time/index.ts';
import type { FeedMessages } from '../../../core/protocol/index.ts';

/**
 * The target size of the fetches between two pauses: enough to amortize their fsyncs, but too little for the broker to throttle
 * publishers.
 */
const ROUND = { messages: 1_500, bytes: 256 * 1_024 };
const HALVINGS_MAX = 4;
/** If one message took this share of the interval to arrive, the pause is skipped: it would collect nothing, and cost a wakeup. */
const SPARSE_SHARE = 0.9;

/**
 * Chooses the pause between fetches once a feed reader has caught up: `intervalMs`, halved until the data that arrives during one
 * pause, at the current rate, fits the ROUND limits.
 */
export class FetchPacer {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  #sinceMs: number;
  /** The load fetched since `#sinceMs`, as a multiple of ROUND. */
  #load = 0;
  #messages = 0;

  constructor(clock: Clock, intervalMs: number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#sinceMs = clock.monotonicMs();
  }

  note({ length, bytes }: Pick<FeedMessages, 'length' | 'bytes'>): void {
    this.#messages += length;
    this.#load += Math.max(length / ROUND.messages, bytes.length / ROUND.bytes);
  }

  /** Ends a fetch round, and returns how long to pause before the next. `waitedMs` is how long its last long poll took. */
  pauseMs(waitedMs = 0): number {
    const nowMs = this.#clock.monotonicMs();
    // Averages the load over at most one interval, so that a long silence before a burst does not hide the burst.
    const roundsPerInterval = this.#load * Math.max(1, this.#intervalMs / Math.max(1, nowMs - this.#sinceMs));
    const halvings = Math.min(HALVINGS_MAX, Math.ceil(Math.log2(Math.max(1, roundsPerInterval))));
    const periodMs = this.#intervalMs / 2 ** halvings;
    this.#sinceMs = nowMs;
    this.#load = 0;
    const isSparse = this.#messages <= 1 && waitedMs >= SPARSE_SHARE * this.#intervalMs;
    this.#messages = 0;
    if (isSparse) return 0;
    // Aligns the pause to the wall clock, so that all gateways' feed readers wake together and their batches share fsyncs.
    return periodMs - (this.#clock.wallMs() % periodMs);
  }
}
