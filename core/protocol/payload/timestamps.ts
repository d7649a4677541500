import { DAY_MS, MINUTE_MS } from '../../base/time/units.ts';
import { utcOffsetMs } from '../../base/time/zones.ts';
import { isObject } from './values.ts';

// biome-ignore lint/style/noRestrictedGlobals: calendar arithmetic, which reads no clock
const { UTC } = Date;

/** The keys that may hold a timestamp, in lower case without separators, in order of precedence. */
const TIME_KEYS = [
  ...['ts', 'timestamp', 'time', 'datetime', 'timestampms', 'tsms', 'timems', 'timestamputc', 'timeutc', 'utc'],
  ...['epoch', 'epochms', 'epochtime', 'unixtime', 'unixtimestamp', 'tst', 'measuredat', 'recordedat', 'date'],
];
const WRAPPED = /^(?:v|val|value|\$date|_?seconds|secs?|ms|millis(?:econds)?|unix|iso(?:_?8601)?)$/i;
const EPOCH = /^[+-]?\d+(?:\.\d*)?(?:e\+?\d+)?$/i;
const ZONE = String.raw` ?(Z|UTC|GMT)?(?:([+-])(\d\d?):?(\d\d)?)?(?: UTC|\[[\w/+-]+\])?$`;
const EXTENDED = new RegExp(
  String.raw`^(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:(?:[T _]|, ?)(\d\d?):(\d\d?)(?::(\d\d?)(?:[.,](\d+))?)?)?${ZONE}`,
  'i',
);
const BASIC = new RegExp(String.raw`^((?:19|20)\d\d)(\d\d)(\d\d)T?(\d\d)(\d\d)(\d\d)(?:[.,](\d+))?${ZONE}`, 'i');

/** A key's precedence as a timestamp, 0 being the highest; -1 for other keys. */
export function timeKeyRank(key: string): number {
  return TIME_KEYS.indexOf(key.toLowerCase().replace(/[_@ -]/g, ''));
}

/** An object's time keys, in order of precedence. */
export function timeKeysOf(object: object): string[] {
  const keys = Object.keys(object).filter((key) => timeKeyRank(key) >= 0);
  return keys.sort((one, other) => timeKeyRank(one) - timeKeyRank(other));
}

export function timeOf(object: Record<string, unknown>): unknown {
  const [key] = timeKeysOf(object);
  return key === undefined ? undefined : object[key];
}

/**
 * Unix ms from ISO 8601, or from an epoch in s, ms, µs or ns, whose size gives the unit.
 * Of a local time that occurs twice, `nearMs` selects the nearer; the default is the earlier.
 */
export function parseTimestamp(raw: unknown, timeZone: string, nearMs?: number): number | undefined {
  if (typeof raw === 'number' || typeof raw === 'bigint') return epochMs(Number(raw));
  if (typeof raw !== 'string') return isObject(raw) ? wrappedMs(raw, timeZone, nearMs) : undefined;
  const text = raw.trim();
  const match = EXTENDED.exec(text) ?? BASIC.exec(text);
  if (match === null) return EPOCH.test(text) ? epochMs(Number(text)) : undefined;
  const part = (group: number): number => Number(match[group] ?? 0);
  const [year, month, day] = [part(1), part(2) - 1, part(3)];
  const midnightMs = UTC(year, month, day);
  const isDate = month >= 0 && month < 12 && day > 0 && midnightMs < UTC(year, month + 1, 1);
  if (!isDate || part(4) > 24 || part(5) > 59 || part(6) > 60 || part(10) > 23) return undefined;
  const fractionMs = Number((match[7] ?? '').slice(0, 3).padEnd(3, '0'));
  const localMs = midnightMs + (part(4) * 60 + part(5)) * MINUTE_MS + part(6) * 1_000 + fractionMs;
  if (match[8] === undefined && match[9] === undefined) return zonedToUtcMs(localMs, timeZone, nearMs);
  return localMs - (match[9] === '-' ? -1 : 1) * (part(10) * 60 + part(11)) * MINUTE_MS;
}

/** Reads `{value}`, MongoDB's `{$date}`, Protobuf's `{seconds, nanos}` and the like. A small number is a duration, and no time. */
function wrappedMs(json: Record<string, unknown>, timeZone: string, nearMs?: number): number | undefined {
  const keys = Object.keys(json);
  const hasZone = keys.some((key) => /zone|^tz|offset/i.test(key));
  const nanos = Number(json[keys.find((key) => /^(?:_?nanos(?:econds)?|nanosec|nsecs?)$/.test(key)) ?? '']) || 0;
  for (const key of keys.filter((each) => WRAPPED.test(each) || timeKeyRank(each) >= 0)) {
    const time = isObject(json[key]) ? json[key]['$numberLong'] : json[key];
    // Skips a date without a time of day, and a local time whose zone is given apart.
    const isText = typeof time === 'string' && !EPOCH.test(time);
    if (typeof time === 'object' || (isText && !(hasZone ? /:.*[Z+-]/ : /[:T]/).test(time))) continue;
    const ms = parseTimestamp(time, /utc/i.test(key) ? 'UTC' : timeZone, nearMs) ?? 0;
    if (ms >= 1e12) return ms + Math.floor((nanos % 1e9) / 1e6);
  }
  return undefined;
}

function epochMs(epoch: number): number | undefined {
  const size = Math.abs(epoch);
  if (!(size < 1e20)) return undefined;
  if (size < 1e11) return Math.round(epoch * 1e3);
  if (size < 1e14) return Math.round(epoch);
  return Math.round(epoch / (size < 1e17 ? 1e3 : 1e6));
}

/** Converts a local time, given as `Date.UTC` of its parts, to Unix ms. A time that daylight saving skips uses the earlier offset. */
export function zonedToUtcMs(localMs: number, timeZone: string, nearMs = 0): number {
  if (timeZone === 'UTC') return localMs;
  const early = localMs - utcOffsetMs(timeZone, localMs - DAY_MS);
  const late = localMs - utcOffsetMs(timeZone, localMs + DAY_MS);
  if (early === late || late + utcOffsetMs(timeZone, late) !== localMs) return early;
  if (early + utcOffsetMs(timeZone, early) !== localMs) return late;
  return Math.abs(early - nearMs) <= Math.abs(late - nearMs) ? early : late;
}

export function isTimeZone(name: string): boolean {
  try {
    return name === 'UTC' || Number.isFinite(utcOffsetMs(name, 0));
  } catch {
    return false;
  }
}
