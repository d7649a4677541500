/** The start of the year of this release. A clock that shows an earlier time was never set. */
export const PLAUSIBLE_SINCE_MS = 1_767_225_600_000;
/** Mesh time and a system clock disagree when they are further apart than this. */
export const DISAGREEMENT_MS = 5_000;
/** How long the time stays doubtful after a step. */
const RECENT_STEP_MS = 60_000;

/**
 * Why the time may be wrong, the most serious reason first.
 *
 * - `implausible`: before PLAUSIBLE_SINCE_MS.
 * - `unsynchronized`: there is no mesh time yet, so this is the system clock.
 * - `behind`: earlier than a time that the site recorded before it restarted.
 * - `disagrees`: the system clocks do not confirm it, and no operator or reference set it.
 * - `stepped`: it jumped less than RECENT_STEP_MS ago.
 */
export const TIME_DOUBTS = ['implausible', 'unsynchronized', 'behind', 'disagrees', 'stepped'] as const;
export type TimeDoubt = (typeof TIME_DOUBTS)[number];

/**
 * Why a clock jumped.
 *
 * - `first`: its first synchronization, from the system clock to mesh time.
 * - `correction`: it was wrong, and followed the system clocks.
 * - `reference`: it was wrong, and followed the external reference.
 * - `operator`: `lattice time set`.
 * - `suspend`: the machine slept. Earlier timestamps were right.
 * - `mesh`: it followed the site's time, which does not say why it moved.
 */
export const STEP_CAUSES = ['first', 'correction', 'reference', 'operator', 'suspend', 'mesh'] as const;
export type StepCause = (typeof STEP_CAUSES)[number];

export interface ClockStep {
  /** Negative for a step backwards. */
  byMs: number;
  /** The time just after the step. */
  toMs: number;
  cause: StepCause;
}

/** Whether a clock's wall time can be relied on, and when it jumps. */
export interface TimeTrust {
  /** Undefined while nothing suggests that the time is wrong. */
  doubt(): TimeDoubt | undefined;
  /** Calls back at every step, however small, in the same turn of the event loop. Returns the function that unsubscribes. */
  onStep(listener: (step: ClockStep) => void): () => void;
}

/** A TimeTrust that the clock's owner feeds: it reports steps, and supplies any other reason to doubt the time. */
export class StepLog implements TimeTrust {
  readonly #monotonicMs: () => number;
  readonly #doubt: () => TimeDoubt | undefined;
  readonly #listeners = new Set<(step: ClockStep) => void>();
  #steppedAtMs = Number.NEGATIVE_INFINITY;

  constructor(monotonicMs: () => number, doubt: () => TimeDoubt | undefined) {
    this.#monotonicMs = monotonicMs;
    this.#doubt = doubt;
  }

  doubt(): TimeDoubt | undefined {
    return this.#doubt() ?? (this.#monotonicMs() - this.#steppedAtMs < RECENT_STEP_MS ? 'stepped' : undefined);
  }

  onStep(listener: (step: ClockStep) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  record(step: ClockStep): void {
    if (Math.abs(step.byMs) > DISAGREEMENT_MS) this.#steppedAtMs = this.#monotonicMs();
    for (const listener of this.#listeners) listener(step);
  }
}
