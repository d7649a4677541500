import { DAY_MS } from '../../../core/base/time/units.ts';

const PERIODS = [
  { count: 7, ms: DAY_MS },
  { count: 4, ms: 7 * DAY_MS },
  { count: 12, ms: 30.4375 * DAY_MS },
];
/** A longer pause between two snapshots may be a jump of the clock. */
const PAUSE_MS_MAX = 40 * DAY_MS;

type Dated = { createdMs: number };

export interface Retention {
  /** The number of newest snapshots to keep. */
  keep?: number | undefined;
  /** If false, no daily, weekly or monthly snapshots are kept. */
  history?: boolean | undefined;
}

/**
 * Chooses the snapshots to keep from `taken`, which is newest first: the newest `keep`, and the first one taken in each day, week and month
 * (the first, so that setting the clock back cannot replace it). A period's snapshot expires only when it is old by the clock and enough
 * later periods have snapshots, and never right after a clock jump.
 *
 * `failedMs` is the time of a backup that failed on a full disk. The days up to then count as having snapshots, so that old snapshots still
 * expire and free some space.
 */
export function keptOf(taken: readonly Dated[], { keep = 7, history = true }: Retention, failedMs = 0): Dated[] {
  const lastMs = taken[0]?.createdMs ?? 0;
  const length = Math.floor(Math.min(failedMs - lastMs, PAUSE_MS_MAX) / DAY_MS);
  const all = [...Array.from({ length }, (_, at) => ({ createdMs: lastMs + (length - at) * DAY_MS })), ...taken];
  const [nowMs = 0, previousMs = 0] = all.map(({ createdMs }) => createdMs);
  const hasJumped = nowMs < previousMs || nowMs - previousMs > PAUSE_MS_MAX;
  const older = (history ? PERIODS : []).flatMap(({ count, ms }) => {
    const firsts = new Set(new Map(all.map((one) => [Math.floor(one.createdMs / ms), one])).values());
    const isRecent = ({ createdMs }: Dated): boolean => Math.abs(nowMs - createdMs) < count * ms;
    return all.filter((one) => firsts.has(one)).filter((one, at) => hasJumped || at < count || isRecent(one));
  });
  return [...taken.slice(0, keep), ...older];
}
