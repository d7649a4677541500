import { Cache } from '../../../core/base/structures/index.ts';
import { type Clock, HLC_COUNTS, type HlcClock, repeat, type Timer } from '../../../core/base/time/index.ts';

const TICK_MS = 1_000;
/** The process counts as frozen if no tick comes for this long. */
const FROZEN_MS = 3_000;
/** How long the broker takes to read what its sockets received meanwhile. */
const READ_MS = 500;
const WILL_TOPICS_MAX = 1_024;

/**
 * Timestamps clients' retained messages. One that waited in a socket while this process was frozen gets the time before the freeze, since
 * its client may have failed over and published a newer one on another broker.
 */
export class RetainedStamps {
  readonly #clock: Clock;
  readonly #hlc: HlcClock;
  /** The last early timestamp of each will topic. */
  readonly #willsMs = new Cache<string, number>(WILL_TOPICS_MAX);
  #timer: Timer | undefined;
  #tickMs = Number.POSITIVE_INFINITY;
  /** The latest timestamp known to precede any freeze. */
  #latestMs = 0;
  /** Monotonic time until which the messages may have waited. */
  #lateUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, hlc: HlcClock) {
    this.#clock = clock;
    this.#hlc = hlc;
  }

  /** Starts to watch for freezes. Call when the broker has a peer. Idempotent. */
  start(): void {
    if (this.#timer !== undefined) return;
    this.#timer = repeat(this.#clock, TICK_MS, () => this.#tick());
    this.#tick();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** `claimMs`: when the publisher connected. */
  next(claimMs = Number.POSITIVE_INFINITY): number {
    const isLate = this.#isLate();
    if (isLate && claimMs > this.#latestMs + TICK_MS) return this.#hlc.now();
    this.#latestMs = isLate ? Math.max(this.#latestMs, claimMs) + 1 / HLC_COUNTS : this.#hlc.now();
    return this.#latestMs;
  }

  /** Raises a will's early timestamp above that of the last one on its topic, which several clients may share. */
  ofWill(topic: string, stampMs: number): number {
    const lastMs = this.#willsMs.get(topic) ?? 0;
    const ownMs = stampMs > lastMs ? stampMs : Math.min(lastMs + 1 / HLC_COUNTS, this.#hlc.now());
    this.#willsMs.set(topic, ownMs);
    return ownMs;
  }

  /** Whether the process has resumed from a freeze in the last `withinMs`. */
  wasFrozen(withinMs: number): boolean {
    return this.#isLate() || this.#clock.monotonicMs() < this.#lateUntilMs + withinMs;
  }

  #tick(): void {
    if (!this.#isLate()) this.#latestMs = this.#hlc.now();
    this.#tickMs = this.#clock.monotonicMs();
  }

  #isLate(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#tickMs > FROZEN_MS) [this.#tickMs, this.#lateUntilMs] = [nowMs, nowMs + READ_MS];
    return nowMs < this.#lateUntilMs;
  }
}
