import { LatticeError, type Part, phrase } from '../base/errors/index.ts';
import { parseDuration } from '../base/time/duration.ts';
import { parseTimestamp } from '../protocol/index.ts';

/** What a user typed to select stored readings. */
export interface Selection {
  /** Names or patterns; none means all. */
  device?: readonly string[] | undefined;
  metric?: readonly string[] | undefined;
  from?: string | undefined;
  to?: string | undefined;
}

/** From `fromMs` up to but not including `toMs`, in epoch ms. */
export interface TimeRange {
  fromMs: number;
  toMs: number;
}

/** The range of a store's nanosecond timestamps, rounded inward. */
export const ALL_TIME: TimeRange = { fromMs: -9e12, toMs: 9e12 };

/** Resolves `from` and `to`; a time without an offset is in `timeZone`. Throws USAGE. */
export function timeRangeOf({ from, to }: Selection, timeZone: string, nowMs: number): TimeRange {
  const fromMs = from === undefined ? ALL_TIME.fromMs : timeMsOf(phrase`--from`, from, timeZone, nowMs);
  const toMs = to === undefined ? ALL_TIME.toMs : timeMsOf(phrase`--to`, to, timeZone, nowMs);
  if (fromMs < toMs) return { fromMs, toMs };
  const detail = phrase`--from must be before --to, which is not included: for one day, give the next day as --to.`;
  throw new LatticeError('USAGE', detail);
}

/** Parses the time given for a command-line flag. If it is invalid, throws a USAGE error that names `flag`. */
export function timeMsOf(subject: string | Part[], given: string, timeZone: string, nowMs: number): number {
  const timeMs = parseTime(given.trim(), timeZone, Math.floor(nowMs));
  if (timeMs !== undefined && Math.abs(timeMs) < ALL_TIME.toMs) return timeMs;
  const forms =
    '2026-03, 2026-03-29, "2026-03-29 14:30", 2026-03-29T12:30Z, today, yesterday, now, or 7d for 7 days ago';
  throw new LatticeError('USAGE', phrase`${subject} ${JSON.stringify(given)} is not a time. Write ${forms}.`);
}

function parseTime(given: string, timeZone: string, nowMs: number): number | undefined {
  const text = given.toLowerCase();
  if (text === 'now') return nowMs;
  if (text === 'today' || text === 'yesterday') {
    const beforeMs = text === 'today' ? nowMs : (parseTime('today', timeZone, nowMs) ?? 0) - 1;
    return parseTimestamp(new Intl.DateTimeFormat('sv', { timeZone }).format(beforeMs), timeZone);
  }
  // The case is kept, so that Grafana's 6M for six months is refused instead of read as minutes.
  const agoMs = parseDuration(given.replace(/^-| ago$/gi, ''));
  if (/[a-z]/.test(text) && agoMs >= 0) return nowMs - agoMs;
  if (/^\d{4}(?:-\d\d)?$/.test(text)) return parseTimestamp(`${text}-01-01`.slice(0, 10), timeZone);
  // A short number, such as 30 or 20260329, is not meant as seconds since 1970.
  return /^[+-]?[\d.]{1,8}$/.test(text) && text !== '0' ? undefined : parseTimestamp(text, timeZone);
}

export function clipped<T extends TimeRange>(range: T, { fromMs, toMs }: TimeRange): T {
  return { ...range, fromMs: Math.max(range.fromMs, fromMs), toMs: Math.min(range.toMs, toMs) };
}
