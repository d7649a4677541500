import type { InputMessage } from './types.ts';

/** Decoding work that yields wherever it can be paused. */
export type Steps<T> = Generator<void, T, void>;

/** Runs the next step of a sliced message, and returns [] until the last. Without a slice, runs all steps. */
export function runSteps<T>(fresh: Steps<T[]>, slice?: InputMessage['slice']): T[] {
  const steps = (slice?.resumed ?? fresh) as Steps<T[]>;
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (slice === undefined) continue;
    slice.rest = steps;
    return [];
  }
}
