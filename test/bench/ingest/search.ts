/** A tried rate in readings/s, and whether it was sustained. */
export interface Tried {
  perSecond: number;
  isHeld: boolean;
}

/**
 * The next rate in the search for the highest sustained one: double until one fails, then bisect `halvings` times. Undefined when
 * the search is over.
 */
export function nextRate(tried: readonly Tried[], first: number, halvings: number): number | undefined {
  if (tried.length === 0) return first;
  const held = highestHeld(tried);
  const missed = Math.min(...tried.filter(({ isHeld }) => !isHeld).map(({ perSecond }) => perSecond));
  if (missed === Number.POSITIVE_INFINITY) return held * 2;
  if (held === 0) return missed >= 2 ? Math.floor(missed / 2) : undefined;
  const firstMiss = tried.findIndex(({ isHeld }) => !isHeld);
  const firstBetween = Math.max(
    firstMiss,
    tried.findIndex(({ isHeld }) => isHeld),
  );
  const between = tried.length - 1 - firstBetween;
  return between < halvings && missed - held > 1 ? Math.round((held + missed) / 2) : undefined;
}

/** 0 if no rate was sustained. */
export function highestHeld(tried: readonly Tried[]): number {
  return Math.max(0, ...tried.filter(({ isHeld }) => isHeld).map(({ perSecond }) => perSecond));
}
