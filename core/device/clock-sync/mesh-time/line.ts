/**
 * A linear relation between two clocks: at local monotonic time `atMs` the other clock shows `shownMs`, and it advances `rate` ms
 * per local ms.
 */
export interface Line {
  atMs: number;
  shownMs: number;
  rate: number;
}

export function shownAt({ atMs, shownMs, rate }: Line, monotonicMs: number): number {
  return shownMs + (monotonicMs - atMs) * rate;
}

export function reanchored(line: Line, atMs: number): Line {
  return { atMs, shownMs: shownAt(line, atMs), rate: line.rate };
}

export const PPM = 1e-6;
