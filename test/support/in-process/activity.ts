import { createHook } from 'node:async_hooks';

/** Work on libuv's thread pool or in the kernel, which ends with one callback. */
const REQUESTS = new Set([
  'FSREQCALLBACK',
  'FSREQPROMISE',
  'FILEHANDLECLOSEREQ',
  'GETADDRINFOREQWRAP',
  'TCPCONNECTWRAP',
  'SCRYPTREQUEST',
]);
/** Limits the wait for a process that is never idle, or for a request that never ends. */
const BUSY_MS_MAX = 1_000;

/**
 * Detects when this process has nothing to do but wait for a timer, as Go's testing/synctest does. Bytes that are written to a
 * loopback socket are readable at once, so a turn of the event loop without callbacks means that none are in flight.
 */
export class Activity {
  readonly #pending = new Set<number>();
  #callbacks = 0;
  #isStopped = false;
  #onDrained: (() => void) | undefined;
  readonly #hook = createHook({
    trackPromises: false,
    init: (id, type) => void (REQUESTS.has(type) && this.#pending.add(id)),
    before: (id) => {
      this.#callbacks++;
      if (this.#pending.delete(id) && this.#pending.size === 0) this.#onDrained?.();
    },
  }).enable();

  async idle(): Promise<void> {
    const endMs = performance.now() + BUSY_MS_MAX;
    // Require two event loop turns in a row without other callbacks. The first may begin after the loop has polled its sockets, and so miss
    // pending data.
    for (let quietTurns = 0; !this.#isStopped && performance.now() < endMs;) {
      if (this.#pending.size > 0) await this.#drained();
      const before = this.#callbacks;
      await new Promise(setImmediate);
      quietTurns = this.#callbacks === before + 1 && this.#pending.size === 0 ? quietTurns + 1 : 0;
      if (quietTurns === 2) return;
    }
    this.#pending.clear();
  }

  stop(): void {
    this.#isStopped = true;
    this.#hook.disable();
    this.#onDrained?.();
  }

  async #drained(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, BUSY_MS_MAX);
    this.#onDrained = resolve;
    await promise;
    clearTimeout(timer);
  }
}
