import { isUnit as isConvertibleUnit } from '../../../protocol/index.ts';
import type { DecimalMark } from '../options.ts';

/** A cell's value with a decimal point and with a decimal comma; NaN where invalid. `1,013` is valid both ways. */
export interface NumberCell extends Record<DecimalMark, number> {
  unit: string;
}

const PREFIXES = new Map(
  Object.entries({
    n: 1e-9,
    μ: 1e-6,
    u: 1e-6,
    m: 1e-3,
    c: 1e-2,
    h: 1e2,
    k: 1e3,
    K: 1e3,
    M: 1e6,
    G: 1e9,
    T: 1e12,
    Ki: 2 ** 10,
    Mi: 2 ** 20,
    Gi: 2 ** 30,
    Ti: 2 ** 40,
    Mil: 1e6,
    Bil: 1e9,
  }),
);
const SCALABLE = 'W|Wh|VA|var|VAr|V|A|Ah|J|Pa|bar|Hz|Ω|m|m3|g|[lL]|s|S|Sv|Bq|B|b|lx|lux';
const OTHER =
  '°[CF]?|deg ?[CF]?|[CFK]|%(?: ?R?H| ?rH)?|pp[mb]|dB[mA]?|rpm|mph|kn|psi|(?:in|mm) ?Hg|in|ft|gal|mins?|h|hours?|days?|Mil|Bil';
const UNIT = new RegExp(`^(?:(?:${[...PREFIXES.keys()].join('|')})?(?:${SCALABLE})|${OTHER})(?:/\\w{1,3})?$`);

const PARTS = /^([+-]?)([.,]?\d(?:[\d.,' ]*[\d.])?)(e[+-]?\d+)?(-?) ?(.*)$/i;
const POINT = /^(?:\d*|[1-9]\d{0,2}(?:[,' ]\d{3})+|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.\d*)?$/;
const COMMA = /^(?:\d*|[1-9]\d{0,2}(?:[.' ]\d{3})+)(?:,\d+)?$/;
const CELL_LENGTH_MAX = 64;
/** The most digits that a double holds exactly; up to this, one division by a power of ten gives the correctly rounded value. */
const EXACT_DIGITS = 15;
const MINUS = 0x2d;
const ZERO = 0x30;
const POINT_MARK = 0x2e;
const COMMA_MARK = 0x2c;

export function isUnit(text: string): boolean {
  return isConvertibleUnit(text) || UNIT.test(text.normalize('NFKC'));
}

/** Parses a number as spreadsheets format it: grouped, with either decimal mark, any minus notation, and a unit. */
export function parseNumber(cell: string): NumberCell | undefined {
  return parsePlain(cell) ?? parseFormatted(cell);
}

/** Fast path for digits with an optional minus sign and at most one decimal point or comma. */
export function parsePlain(cell: string): NumberCell | undefined {
  const start = cell.charCodeAt(0) === MINUS ? 1 : 0;
  if (cell.length === start || cell.length - start > EXACT_DIGITS) return undefined;
  let digits = 0;
  let divisor = 1;
  let markAt = 0;
  for (let at = start; at < cell.length; at++) {
    const code = cell.charCodeAt(at);
    if (code >= ZERO && code <= ZERO + 9) {
      digits = digits * 10 + (code - ZERO);
      if (markAt > 0) divisor *= 10;
    } else if ((code === POINT_MARK || code === COMMA_MARK) && markAt === 0 && at > start && at < cell.length - 1)
      markAt = at;
    else return undefined;
  }
  const whole = start === 0 ? digits : -digits;
  if (markAt === 0) return { point: whole, comma: whole, unit: '' };
  const isGroup = divisor === 1_000 && markAt - start <= 3 && cell.charCodeAt(start) !== ZERO;
  const grouped = isGroup ? whole : Number.NaN;
  return cell.charCodeAt(markAt) === POINT_MARK
    ? { point: whole / divisor, comma: grouped, unit: '' }
    : { point: grouped, comma: whole / divisor, unit: '' };
}

export function parseFormatted(cell: string): NumberCell | undefined {
  // Most cells that get here are words, so they are spared the normalization below.
  if (cell.length > CELL_LENGTH_MAX || /^[a-z]/i.test(cell)) return undefined;
  // Reject superscripts and fractions, because Unicode normalization would turn 10² into 102.
  if (/\d\p{No}/u.test(cell)) return undefined;
  const text = cell
    .replace('º', '°')
    .normalize('NFKC')
    .replace(/[−–]/g, '-')
    .replaceAll('’', "'")
    .replace(/^\((.+)\)$/, '-$1');
  const [, sign, digits, exponent = '', trailingSign, unit = ''] = PARTS.exec(text) ?? [];
  if (digits === undefined || (unit !== '' && !UNIT.test(unit))) return undefined;
  const toNumber = (plain: string): number => Number(`${sign}${trailingSign}${plain}${exponent}`);
  const point = POINT.test(digits) ? toNumber(digits.replace(/[,' ]/g, '')) : Number.NaN;
  const comma = COMMA.test(digits) ? toNumber(digits.replace(/[.' ]/g, '').replace(',', '.')) : Number.NaN;
  return Number.isFinite(point) || Number.isFinite(comma) ? { point, comma, unit } : undefined;
}

/**
 * Whether a grouped number may be a list, such as `120,121,119`, or an IP address: its groups are alike in size, or too many for a
 * measurement. It is `unclear` if it reads well both ways, as `255,128,100` does. Undefined unless it has three groups or more, and
 * nothing else.
 */
export function isListLike(cell: string): boolean | 'unclear' | undefined {
  if (cell.length < 9 || !/^\d{1,3}([,.' ])\d{2,3}(?:\1\d{2,3})*\1\d{3}$/.test(cell)) return undefined;
  const groups = cell.split(/\D/).map(Number);
  const [min, max] = [Math.min(...groups), Math.max(...groups)];
  // No item of a list is padded with zeros, as in 12,020,015.
  if (/\D0/.test(cell)) return false;
  if (max <= 2 * min || cell.length > 17 || (groups.length === 4 && cell.includes('.') && max <= 255)) return true;
  return min >= 100 || max <= 255 ? 'unclear' : false;
}

/** Returns the decimal mark (point or comma) if the number is valid with only one of them. */
export function provenMark({ point, comma }: NumberCell): DecimalMark | undefined {
  if (Number.isNaN(comma)) return 'point';
  return Number.isNaN(point) ? 'comma' : undefined;
}

/** Converts between units that differ by a prefix, since Grafana scales each cell: 950 W, then 1.2 kW. */
export function rescale(value: number, from: string, to: string): number | undefined {
  if (from === to) return value;
  for (const [prefix, divisor] of [['', 1] as const, ...PREFIXES]) {
    const base = to.slice(prefix.length);
    if (!to.startsWith(prefix) || !from.endsWith(base) || base.startsWith('m3')) continue;
    // A unit of just `m` means metres, not the prefix milli.
    if (base === '' && (to === 'm' || /^[a-z]/.test(from))) continue;
    const factor = from === base ? 1 : PREFIXES.get(from.slice(0, from.length - base.length));
    if (factor !== undefined) return Number(((value * factor) / divisor).toPrecision(15));
  }
  return undefined;
}
