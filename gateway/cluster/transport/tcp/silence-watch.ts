import { type Clock, repeat, type Timer } from '../../../../core/base/time/index.ts';

/**
 * Detects a silent connection. It counts ticks rather than elapsed time: after this process was paused, the first tick fires
 * before pending data is read, and must not report silence.
 */
export class SilenceWatch {
  readonly #timer: Timer;
  #silentTicks = 0;

  constructor(clock: Clock, limits: { pingIntervalMs: number; silenceTimeoutMs: number }, events: SilenceWatchEvents) {
    const ticksMax = Math.max(1, Math.round(limits.silenceTimeoutMs / limits.pingIntervalMs));
    this.#timer = repeat(clock, limits.pingIntervalMs, () => {
      if (this.#silentTicks >= ticksMax) {
        this.stop();
        events.onSilence();
        return;
      }
      this.#silentTicks += 1;
      events.onTick?.();
    });
  }

  heard(): void {
    this.#silentTicks = 0;
  }

  stop(): void {
    this.#timer.cancel();
  }
}

interface SilenceWatchEvents {
  /** Called on each tick, to send a ping or keepalive. */
  onTick?: () => void;
  onSilence: () => void;
}
