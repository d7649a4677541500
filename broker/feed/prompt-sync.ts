import { AWAITED_PER_SECOND } from '../../core/protocol/index.ts';
import { TokenBucket } from '../../core/structures/index.ts';
import type { Clock } from '../../core/time/index.ts';

/** Ends the group-commit delay for a reading that a subscriber or an automation is waiting for, within a budget of syncs per second. */
export class PromptSync {
  readonly #clock: Clock;
  readonly #write: () => void;
  readonly #budget = new TokenBucket(AWAITED_PER_SECOND);
  #isScheduled = false;

  /** `write` appends everything that is waiting to the journal. */
  constructor(clock: Clock, write: () => void) {
    this.#clock = clock;
    this.#write = write;
  }

  /** Writes at the end of this event loop turn, or as soon as the budget allows. */
  request(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const write = (): void => {
      this.#isScheduled = false;
      this.#write();
    };
    const waitMs = this.#budget.take(1, this.#clock.monotonicMs());
    if (waitMs > 0) this.#clock.setTimer(waitMs, write);
    else setImmediate(write);
  }
}
