import { onTestFinished } from 'vitest';
import { systemClock, VirtualClock } from '../../core/base/time/index.ts';

const STEP_MS = 5;

/**
 * Virtual time for code that uses real sockets. It advances by at most one step per turn of the event loop, so I/O is handled
 * between steps and a stalled process causes no timeouts. Create it inside a test; it runs until that test has finished.
 */
export class SteppedClock extends VirtualClock {
  #limitMs = Number.POSITIVE_INFINITY;

  constructor() {
    super();
    const timer = setInterval(() => this.advance(Math.min(STEP_MS, this.#limitMs - this.monotonicMs())), STEP_MS);
    onTestFinished(() => clearInterval(timer));
  }

  /** Returns real wall time, so that timestamps stay comparable with those of code on the system clock. */
  override wallMs(): number {
    return systemClock.wallMs();
  }

  /** Stops the clock after durationMs until the action has ended. An action that needs a later timer never ends, and fails the test. */
  async within<T>(durationMs: number, action: () => Promise<T>): Promise<T> {
    this.#limitMs = this.monotonicMs() + durationMs;
    try {
      return await action();
    } finally {
      this.#limitMs = Number.POSITIVE_INFINITY;
    }
  }
}
