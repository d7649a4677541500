import { TokenBucket } from '../../core/base/structures/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { AWAITED_PER_SECOND } from '../../core/protocol/index.ts';

/** Ends the group-commit delay for a reading that a subscriber or an automation is waiting for, within a budget of syncs per second. */
export class PromptSync {
  readonly #clock: Clock;
  readonly #write: () => void;
  readonly #sparesDisks: () => boolean;
  readonly #budget = new TokenBucket(AWAITED_PER_SECOND);
  #isScheduled = false;

  /** `write` appends everything that is waiting to the journal. `sparesDisks` is true while this broker or a peer has `wear: low`. */
  constructor(clock: Clock, write: () => void, sparesDisks: () => boolean) {
    this.#clock = clock;
    this.#write = write;
    this.#sparesDisks = sparesDisks;
  }

  /** Writes at the end of this event loop turn, or as soon as the budget allows. Returns false if it will not, to spare disks. */
  request(): boolean {
    if (this.#isScheduled) return true;
    if (this.#sparesDisks()) return false;
    this.#isScheduled = true;
    const write = (): void => {
      this.#isScheduled = false;
      this.#write();
    };
    const waitMs = this.#budget.take(1, this.#clock.monotonicMs());
    if (waitMs > 0) this.#clock.setTimer(waitMs, write);
    else setImmediate(write);
    return true;
  }
}
