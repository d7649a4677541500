import { expect } from 'vitest';

/** Expects a clock reading to lie between two readings of a reference clock, however much time passes between the three. */
export function expectSameTime(read: () => number, reference: () => number, toleranceMs = 1): void {
  const beforeMs = reference();
  const ms = read();
  expect(ms).toBeLessThanOrEqual(reference() + toleranceMs);
  expect(ms).toBeGreaterThanOrEqual(beforeMs - toleranceMs);
}
