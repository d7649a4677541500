/** epoll may return immediately and still count as idle time. Only longer idle time means that the loop really slept. */
const SLEEP_MS_MIN = 0.05;

/**
 * Bounds how long a datagram waited for the event loop before it was timestamped.
 *
 * Datagrams queue in the kernel, without an arrival time, while the loop is busy. The loop sleeps only when nothing is queued, so
 * a datagram waited at most since the last sleep ended, which follows from the loop's idle time. Every callback on the thread
 * must call `enter` and `leave`. Scheduler delay in waking the thread is not visible.
 */
export class LoopLag {
  #idleMs = 0;
  #leftMs = 0;
  /** The earliest time at which the last sleep can have ended. */
  #wokeMs: number;

  constructor(nowMs: number) {
    this.#wokeMs = nowMs;
    this.#leftMs = nowMs;
  }

  /**
   * Call at the start of a callback. Returns the longest time, in ms, that its event may have waited. `idleMs` is
   * eventLoopUtilization().idle.
   */
  enter(nowMs: number, idleMs: number): number {
    const sleptMs = idleMs - this.#idleMs;
    this.#idleMs = idleMs;
    // Busy time between two callbacks may fall before or after the sleep. Assume the worst case: all of it after.
    if (sleptMs >= SLEEP_MS_MIN) this.#wokeMs = Math.min(nowMs, this.#leftMs + sleptMs);
    return nowMs - this.#wokeMs;
  }

  /** Call at the end of a callback. */
  leave(nowMs: number): void {
    this.#leftMs = nowMs;
  }
}
