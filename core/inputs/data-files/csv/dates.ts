// biome-ignore-all lint/style/noRestrictedGlobals: calendar arithmetic reads no clock.

export type DateOrder = 'dmy' | 'mdy' | 'ymd';

export interface DateCell {
  /** The local time in whole seconds, as ms since 1970, for each order of day, month and year that gives a valid date. */
  localMs: Partial<Record<DateOrder | 'certain', number>>;
  fractionNs: number;
  /** The time zone as written in the cell; empty if there is none. */
  zone: string;
  hasClock: boolean;
}

/** Month name prefixes in English, German, French, Spanish, Italian and Dutch. */
const MONTHS = [
  'j[aä]n|ene|gen',
  'f[eé][bv]',
  'm[aä]a?r|mr[zt]',
  'a[pvb]r',
  'ma[yig]|mei',
  'jui?n|giu',
  'jui?l|lug',
  'aug|ao[uû]|ago',
  'se[pt]',
  'o[ckt]t',
  'nov',
  'd[eéi][cz]',
].map((stem) => new RegExp(`^(?:${stem})`, 'i'));
/** CST, IST and AST are absent because each names several zones. */
const ZONE_HOURS = new Map(
  Object.entries({
    Z: 0,
    UTC: 0,
    GMT: 0,
    WET: 0,
    WEST: 1,
    BST: 1,
    CET: 1,
    CEST: 2,
    MEZ: 1,
    MESZ: 2,
    EET: 2,
    EEST: 3,
    MSK: 3,
    SAST: 2,
    SGT: 8,
    HKT: 8,
    AWST: 8,
    JST: 9,
    KST: 9,
    AEST: 10,
    AEDT: 11,
    NZST: 12,
    NZDT: 13,
    EST: -5,
    EDT: -4,
    CDT: -5,
    MST: -7,
    MDT: -6,
    PST: -8,
    PDT: -7,
    AKST: -9,
    AKDT: -8,
    HST: -10,
  }),
);

const CLOCK =
  /^(.{6,}?)(?:T|_|,? (?:at |- |@ )?)(\d\d?)[:.](\d\d?)(?:[:.](\d\d?)(?:[.,](\d+))?)?(?: ?([ap])\.? ?m\.?)? ?(.*)$/i;
const COMPACT = /^((?:18|19|20)\d\d)(\d\d)(\d\d)(?:[T_ -]?(\d\d)(?::?(\d\d)(?::?(\d\d(?:\.\d+)?))?)?(Z|[+-]\d{4})?)?$/;
/** A date and 24-hour time without month names or AM/PM, for the fast path. */
const NUMERIC = /^\d{1,4}[-./]\d\d?[-./]\d{2,4}[T ]\d\d?:[0-5]\d(?::[0-5]\d(?:[.,]\d{1,9})?)?(?:Z|[+-]\d\d:?\d\d)?$/;
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? /i;
const ZONE = /^(?:[A-Z]{2,5}|[Zz]|(?:UTC|GMT)? ?[+-]\d\d?(?::?\d\d)?|)$/;
const CELL_LENGTH_MAX = 100;

export function isClock(cell: string): boolean {
  return /^\d\d?(?::\d\d?(?::\d\d?(?:[.,]\d+)?)?|\.\d\d\.\d\d)(?:\s?[a-z.]{1,4}|[+-][\d:]+)?$/i.test(cell);
}

/** The UTC offset of `Z`, `+01:00`, `GMT-5` or an unambiguous abbreviation. */
export function zoneOffsetMs(zone: string): number | undefined {
  const [, sign, hours, minutes = 0] = /([+-])(\d\d??):?(\d\d)?$/.exec(zone) ?? [];
  if (sign !== undefined) return Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  const known = ZONE_HOURS.get(zone.toUpperCase());
  return known === undefined ? undefined : known * 3_600_000;
}

/** Parses a date with an optional time and zone. Unlike Date.parse, it never guesses the order of day and month. */
export function parseDate(cell: string): DateCell | undefined {
  return NUMERIC.test(cell) ? parseNumeric(cell) : parseWritten(cell);
}

/** Fast path for a cell that matches NUMERIC. */
function parseNumeric(cell: string): DateCell | undefined {
  const digit = (at: number): number => cell.charCodeAt(at) - 0x30;
  const isDigit = (at: number): boolean => at < cell.length && digit(at) >= 0 && digit(at) <= 9;
  const pair = (at: number): number => 10 * digit(at) + digit(at + 1);
  const colon = cell.indexOf(':');
  const hasTens = isDigit(colon - 2);
  let clockS = (hasTens ? pair(colon - 2) : digit(colon - 1)) * 3_600 + pair(colon + 1) * 60;
  let at = colon + 3;
  if (cell.startsWith(':', at)) {
    clockS += pair(at + 1);
    at += 3;
  }
  let fractionNs = 0;
  if (cell.startsWith('.', at) || cell.startsWith(',', at)) {
    for (let unitNs = 1e8; isDigit(++at); unitNs /= 10) fractionNs += digit(at) * unitNs;
  }
  const localMs = localMsOf(cell.slice(0, colon - (hasTens ? 3 : 2)), clockS);
  return localMs && { localMs, fractionNs, zone: cell.slice(at), hasClock: true };
}

export function parseWritten(cell: string): DateCell | undefined {
  if (cell.length > CELL_LENGTH_MAX || (/^\d+$/.test(cell) && !COMPACT.test(cell))) return undefined;
  const text = canonical(cell);
  const [, date = text, hours, minutes = 0, seconds = 0, fraction = '', half, zone = ''] = CLOCK.exec(text) ?? [];
  const hour = half === undefined ? Number(hours ?? 0) : (Number(hours) % 12) + (/p/i.test(half) ? 12 : 0);
  const clockS = hour * 3_600 + Number(minutes) * 60 + Number(seconds);
  if (Number(minutes) > 59 || Number(seconds) > 60 || !ZONE.test(zone)) return undefined;
  const localMs = localMsOf(date, clockS);
  const fractionNs = Number(fraction.padEnd(9, '0').slice(0, 9));
  return localMs && { localMs, fractionNs, zone, hasClock: hours !== undefined };
}

/** Caches the last date and its midnight under each valid day/month order, since consecutive rows mostly share their date. */
let last: { date: string; days: { order: Reading[0]; dayMs: number }[] } = { date: '', days: [] };

function localMsOf(date: string, clockS: number): DateCell['localMs'] | undefined {
  if (date !== last.date) {
    const days = readingsOf(date).flatMap(([order, year, month, day]) => {
      const dayMs = midnightMs(year, Number(month), Number(day));
      return dayMs === undefined ? [] : [{ order, dayMs }];
    });
    last = { date, days };
  }
  if (last.days.length === 0 || clockS > 86_400) return undefined;
  const localMs: DateCell['localMs'] = {};
  for (const { order, dayMs } of last.days) localMs[order] = dayMs + clockS * 1_000;
  return localMs;
}

/** Rewrites the rarer spellings as date, time, zone. */
function canonical(cell: string): string {
  return (
    cell
      .normalize('NFKC')
      .replace(/\s+/g, ' ')
      .replace(WEEKDAY, '')
      .replace(
        COMPACT,
        (_, y, m, d, h, min = '00', s = '00', zone = '') => `${y}-${m}-${d}${h ? ` ${h}:${min}:${s}${zone}` : ''}`,
      )
      // Move the year before the time; the Unix `date` command prints it last.
      .replace(/^([a-z]{3} \d\d?) (\d\d:.+) (\d{4})$/i, '$1 $3 $2')
      .replace(/^(\d\d?:\d\d(?::\d\d)?(?: ?[ap]m)?),? (.+)$/i, '$2 $1')
      // Drop the zone name that JavaScript, Java and Go append to the offset.
      .replace(/([+-]\d\d:?\d\d) ?(?:\(.*\)|\[.*\]|[A-Z]{3,5})$/, '$1')
      .replace(/ ?\(([A-Z]{3,5}(?:[+-][\d:]+)?)\)$/, ' $1')
  );
}

type Reading = [order: DateOrder | 'certain', year: string, month: string | number, day: string];

function readingsOf(date: string): Reading[] {
  const fields = date
    .replace(/(?<=\d)(?:st|nd|rd|th)\b/, '')
    .split(/[-/., 年月日년월일]+/)
    .filter(Boolean);
  const [a = '', b = '', c = ''] = fields;
  if (/^\d{4}-\d\d$/.test(date)) return [['certain', a, b, '1']];
  if (fields.length !== 3) return [];
  const named = (field: string): number => (/^\d/.test(field) ? 0 : MONTHS.findIndex((month) => month.test(field)) + 1);
  if (/^\d{4}$/.test(a)) return [['certain', a, named(b) || b, c]];
  if (named(a) > 0) return [['certain', c, named(a), b]];
  if (named(b) > 0) return [['certain', c, named(b), a]];
  return [
    ['dmy', c, b, a],
    ['mdy', c, a, b],
    ['ymd', a, b, c],
  ];
}

function midnightMs(year: string, month: number, day: number): number | undefined {
  if (!/^(?:1[7-9]|2[01])?\d\d$/.test(year)) return undefined;
  // The POSIX rule for two-digit years.
  const century = Number(year) < 69 ? 2000 : 1900;
  const date = new Date(Date.UTC(Number(year) + (year.length === 2 ? century : 0), month - 1, day));
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day ? date.getTime() : undefined;
}
