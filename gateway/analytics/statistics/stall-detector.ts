import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';

const BEAT_MS = 250;
/** Whoever is silent for longer may lose its shards. */
const STOOD_STILL_MS = 1_000;
/** After that time it has heard what has become of them. */
const HEARD_AFTER_MS = 5_000;

/** Notices that this process stood still: what waited for it then comes at once, and others may have counted it. */
export class StallDetector {
  readonly #clock: Clock;
  #timer: Timer | undefined;
  /** When it was last known to go, by both clocks. */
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

  /** Since when it stood still, by the wall time, as long as it may not have heard what followed; else undefined. */
  sinceMs(): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (this.#timer !== undefined && nowMs - this.#beat.monotonicMs > STOOD_STILL_MS) {
      this.#last = { sinceMs: this.#beat.wallMs, untilMs: nowMs + HEARD_AFTER_MS };
      this.#note();
    }
    return nowMs < this.#last.untilMs ? this.#last.sinceMs : undefined;
  }

  #note(): void {
    this.#beat = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() };
  }
}
