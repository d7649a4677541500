import { LatticeError } from '../../base/errors/index.ts';
import type { Steps } from './steps.ts';

/*
 * Limits the work of decoding one message. A decoder calls `spend` before work that can grow faster than the message's size, such as
 * copying shared options into every component. A unit is about the work of parsing one byte. Work is counted instead of time, so that every
 * gateway rejects the same messages. Decoding is synchronous, so one counter serves the process.
 */
const BUDGET = { base: 300_000, perByte: 32, max: 4_000_000 };
/**
 * Errors get stack traces only in messages up to this size. A larger message may have thousands of invalid readings, whose traces would
 * cost more than decoding it.
 */
const TRACED_BYTES_MAX = 4_096;

let left = Number.POSITIVE_INFINITY;
let total = 0;

/** Throws READING_TOO_LARGE once the budget is exhausted; `what` names the cause. There is no limit outside `withBudget`. */
export function spend(units: number, what: string): void {
  total += units;
  left -= units;
  if (left < 0) throw new LatticeError('READING_TOO_LARGE', `The message exceeds its decoding budget in its ${what}.`);
}

/** Converts a duration to the units of `countWork`, by which ingestion yields to the event loop. */
export const WORK_PER_MS = 20_000;

/**
 * Adds to the process's total work, and returns that total, without charging the message's budget. Use it for work that can differ between
 * two decodings of one message, since both must accept or reject the message alike.
 */
export function countWork(units = 0): number {
  total += units;
  return total;
}

/** Pauses decoding, and restores the remaining budget on resuming, so that pauses do not change which messages are rejected. */
export function* pause(): Steps<void> {
  const remaining = left;
  yield;
  left = remaining;
}

export function withBudget<T>(bytes: number, decode: () => T): T {
  left = Math.min(BUDGET.max, BUDGET.base + BUDGET.perByte * bytes);
  const { stackTraceLimit } = Error;
  if (bytes > TRACED_BYTES_MAX) Error.stackTraceLimit = 0;
  try {
    const result = decode();
    // Throws again if the budget is exhausted, since a decoder that skips an invalid part may have caught the first error.
    spend(0, 'parts');
    return result;
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
    left = Number.POSITIVE_INFINITY;
  }
}
