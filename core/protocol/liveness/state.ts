/** How long a device may send nothing before it counts as silent. */
export interface SilenceLimit {
  /** Null if silence proves nothing, as with a door contact that reports only changes. */
  limitMs: number | null;
  /** The usual time between its readings, once that is known. */
  intervalMs?: number | undefined;
  /** `set` by the owner, `declared` by the device, or `learned` from its readings. */
  source: 'set' | 'declared' | 'learned';
}

/** `away`: a user has put the device away, so it is not expected to report. */
export type Liveness = 'reporting' | 'silent' | 'away';

interface Heard {
  lastSeenMs: number | undefined;
  silence: Pick<SilenceLimit, 'limitMs'>;
  isAway?: boolean | undefined;
}

export function livenessOf({ lastSeenMs, silence, isAway }: Heard, nowMs: number): Liveness {
  if (isAway) return 'away';
  // A time far in the future is from before the clock was set back.
  return lastSeenMs === undefined || Math.abs(nowMs - lastSeenMs) > (silence.limitMs ?? Infinity)
    ? 'silent'
    : 'reporting';
}
