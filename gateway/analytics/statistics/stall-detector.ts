import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';

const BEAT_MS = 500;
/** A gateway that stalls for longer may lose its shards. */
const STALL_MS = 1_000;
/** By this time after a stall, the gateway knows who owns its shards. */
const RECOVERY_MS = 5_000;

/** Detects that this process stalled. Readings that queued meanwhile may have been counted by another gateway. */
export class StallDetector {
  readonly #clock: Clock;
  #timer: Timer | undefined;
  /** The last heartbeat. */
  #beat = { monotonicMs: 0, wallMs: 0 };
  #last = { sinceMs: 0, untilMs: Number.NEGATIVE_INFINITY };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(): void {
    this.#note();
    this.#timer = repeat(this.#clock, BEAT_MS, () => {
      this.sinceMs();
      this.#note();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** The wall time at which a recent stall began; undefined once RECOVERY_MS has passed. */
  sinceMs(): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (this.#timer !== undefined && nowMs - this.#beat.monotonicMs > STALL_MS) {
      this.#last = { sinceMs: this.#beat.wallMs, untilMs: nowMs + RECOVERY_MS };
      this.#note();
    }
    return nowMs < this.#last.untilMs ? this.#last.sinceMs : undefined;
  }

  #note(): void {
    this.#beat = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() };
  }
}
