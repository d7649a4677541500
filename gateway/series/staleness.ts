/** By default a value is stale after this many reporting intervals, within the limits of AGE_MS. */
const INTERVALS = 3;
const AGE_MS = { min: 120_000, unknown: 75 * 60_000, max: 3 * 3_600_000 };
/** The interval is the longest recent gap between readings, since some sensors report in bursts. Each reading shrinks it by this. */
const DECAY = 0.9;
/** A shorter gap is between parts of one report. */
const GAP_MS_MIN = 1_000;

/** A metric's reporting interval after one more gap between readings. An interval of 0 is not known yet. */
export function nextIntervalMs(knownMs: number, gapMs: number): number {
  return gapMs >= GAP_MS_MIN ? Math.round(Math.max(Math.min(gapMs, AGE_MS.max), knownMs * DECAY)) : knownMs;
}

export function staleAfterMs(intervalMs: number): number {
  return intervalMs === 0 ? AGE_MS.unknown : Math.min(Math.max(INTERVALS * intervalMs, AGE_MS.min), AGE_MS.max);
}
