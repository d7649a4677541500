import type { Clock, Timer } from '../../../core/base/time/index.ts';

/** Journal writes that wait for another write, so as to share its sync. */
export class DeferredWrites {
  readonly #clock: Clock;
  #writes: (() => void)[] = [];
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#writes.length;
  }

  /** The first write's `delayMs` applies to all that join it. */
  add(write: () => void, delayMs: number): void {
    this.#timer ??= this.#clock.setTimer(delayMs, () => this.flush());
    this.#writes.push(write);
  }

  flush(): void {
    if (this.#timer === undefined) return;
    const writes = this.#writes;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#writes = [];
    for (const write of writes) write();
  }
}
