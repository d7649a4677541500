import { HOUR_MS } from '../../core/base/time/units.ts';

/*
 * The time by which a site's database expires points. It comes from the site's leader, and follows a jump only once the jump has
 * persisted. Until then it advances by uptime alone, so expired points really are that old.
 */

/** Times before this come from an unset clock, which starts in 1970 and will not run for ten years. */
export const UNSET_CLOCK_BEFORE_MS = Date.UTC(1980, 0);

export interface SiteTime {
  /** Undefined until a leader has reported a time that it trusts. */
  nowMs?: number | undefined;
  /** For how long the reported time has disagreed with `nowMs`. */
  disputedMs: number;
}

export interface TimeReport {
  /** Undefined if the leader doubts its time. */
  reportedMs: number | undefined;
  /** Uptime since the last report. */
  elapsedMs: number;
  /** The store's own estimate, against which the first report is checked. */
  ownMs: number;
  /** The longest that a forward jump is distrusted: the retention period, after which earlier readings expire by either clock. */
  waitMsMax: number;
}

export function nextSiteTime(time: SiteTime, report: TimeReport): SiteTime & { isTrusted: boolean } {
  const { reportedMs, elapsedMs, ownMs, waitMsMax } = report;
  const runningMs = time.nowMs === undefined ? undefined : time.nowMs + elapsedMs;
  if (reportedMs === undefined || reportedMs < UNSET_CLOCK_BEFORE_MS) {
    return { nowMs: runningMs, disputedMs: time.disputedMs, isTrusted: false };
  }
  const expectedMs = runningMs ?? (ownMs < UNSET_CLOCK_BEFORE_MS ? reportedMs : Math.min(ownMs, reportedMs));
  const jumpMs = reportedMs - expectedMs;
  // A backward jump deletes nothing, so it waits only the minimum hour.
  const waitMs = Math.max(HOUR_MS, Math.min(jumpMs, waitMsMax));
  if (Math.abs(jumpMs) <= HOUR_MS || time.disputedMs >= waitMs) {
    return { nowMs: reportedMs, disputedMs: 0, isTrusted: true };
  }
  return { nowMs: expectedMs, disputedMs: time.disputedMs + Math.max(1, elapsedMs), isTrusted: false };
}
