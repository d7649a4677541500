/* Arithmetic on amounts that may be unknown, or cover only a part of their period. */

/** Meters that start or stop within this time of each other cover the same time. */
export const SLACK_MS = 20 * 60_000;

export interface Figure {
  amount: number | null;
  bars: (number | null)[];
  /** An export's notes. */
  notes: string[];
  /** From this time to the window's end, nothing is missing. Infinite if the end is. */
  wholeFromMs: number;
  /** Nothing is counted before this time. */
  firstMs: number;
}

/** Null if no amount is known. Hides the floating-point error. */
export function total(amounts: (number | null | undefined)[]): number | null {
  const known = amounts.filter((amount) => typeof amount === 'number');
  return known.length === 0 ? null : Number(known.reduce((one, other) => one + other).toFixed(6)) + 0;
}

/** The sum of what is known. */
export function sum(all: Figure[]): Figure {
  return {
    amount: total(all.map(({ amount }) => amount)),
    bars: all[0]?.bars.map((_, at) => total(all.map(({ bars }) => bars[at]))) ?? [],
    notes: [...new Set(all.flatMap(({ notes }) => notes))],
    wholeFromMs: Math.max(...all.map(({ wholeFromMs }) => wholeFromMs)),
    firstMs: Math.min(...all.map(({ firstMs }) => firstMs)),
  };
}

/** Unknown unless `whole` has readings for all the time that the parts cover. It has no bars. */
export function minus(whole: Figure, parts: Figure[]): Figure {
  const { amount, firstMs } = sum(parts);
  const isKnown = whole.amount !== null && whole.wholeFromMs <= firstMs + SLACK_MS;
  return { ...sum([whole, ...parts]), bars: [], amount: isKnown ? total([whole.amount, -Number(amount)]) : null };
}
