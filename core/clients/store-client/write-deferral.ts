const [IDLE, DEFERRING, FLUSHING] = [0, 1, 2];
/** The longest that a query waits for a deferred write, which may have failed. */
const FLUSH_MS_MAX = 1_000;

/**
 * Lets a gateway postpone small writes to a store that runs on another thread of its process. The store calls `flush` before a query, so
 * the query still sees those writes. `state` is shared memory, so `flush` wakes the gateway's thread only if a write is waiting.
 */
export class WriteDeferral {
  readonly state: Int32Array;

  constructor(state: Int32Array = new Int32Array(new SharedArrayBuffer(4))) {
    this.state = state;
  }

  /** Marks a write as deferred, and waits until `flush` asks for that write or `end` is called. */
  async begin(): Promise<void> {
    Atomics.store(this.state, 0, DEFERRING);
    await Atomics.waitAsync(this.state, 0, DEFERRING).value;
  }

  /** Call once the write is done. */
  end(): void {
    if (Atomics.exchange(this.state, 0, IDLE) !== IDLE) Atomics.notify(this.state, 0);
  }

  /** Asks for the deferred write, if there is one, and waits for it. */
  async flush(): Promise<void> {
    if (Atomics.compareExchange(this.state, 0, DEFERRING, FLUSHING) === DEFERRING) Atomics.notify(this.state, 0);
    if ((await Atomics.waitAsync(this.state, 0, FLUSHING, FLUSH_MS_MAX).value) === 'timed-out') this.end();
  }
}
