/** Returns the shortest decimal that identifies a 32-bit float: 21.3 instead of 21.299999237060547. Other numbers stay as they are. */
export function shortestFloat(float: number): number {
  for (let digits = 6; digits <= 9 && !Number.isSafeInteger(float); digits++) {
    const short = Number(float.toPrecision(digits));
    if (Math.fround(short) === float) return short;
  }
  return float;
}
