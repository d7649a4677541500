import type { MemberReading } from '../../../bench/clock/member-spec.ts';

/** Lower and upper bounds on one clock's lead over another, and their combined stated uncertainty. */
export interface ErrorBounds {
  leastMs: number;
  mostMs: number;
  statedMs: number;
}

/** Computes the bounds from one clock's reading, bracketed by two readings of the other clock. */
export function boundsOfError(shown: MemberReading, before: MemberReading, after: MemberReading): ErrorBounds {
  return {
    leastMs: shown.ms - after.ms,
    mostMs: shown.ms - before.ms,
    statedMs: shown.uncertaintyMs + Math.max(before.uncertaintyMs, after.uncertaintyMs),
  };
}

/** Intersects the bounds. The result is approximate, because the clocks drift slightly between readings. */
export function tightest(bounds: readonly ErrorBounds[]): ErrorBounds {
  return {
    leastMs: Math.max(...bounds.map(({ leastMs }) => leastMs)),
    mostMs: Math.min(...bounds.map(({ mostMs }) => mostMs)),
    statedMs: Math.max(...bounds.map(({ statedMs }) => statedMs)),
  };
}
