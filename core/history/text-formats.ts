import { utcOffsetMs } from '../base/time/zones.ts';
import { AGGREGATE_COLUMNS, type ExportRow, type ExportStart, MORE_COLUMNS, RAW_COLUMNS } from './events.ts';

/** Encodes an export piece by piece. */
export interface Encoder<Piece = string> {
  head: Piece;
  rows(rows: readonly ExportRow[]): Piece;
  end?(): Piece;
}

/** Excel needs it to read a file as UTF-8. */
export const BYTE_ORDER_MARK = '\uFEFF';

/**
 * Where a spreadsheet would start a formula: at the start of a cell, and after a character at which some locales split a
 * line despite the quotes. https://owasp.org/www-community/attacks/CSV_Injection
 * Text that already has an apostrophe there gets another, so that `unguarded` can restore both.
 */
const FORMULA_START = /(?<=^|[;\t\r\n])(?=[\s\p{Cc}\p{Cf}"']*[=+\-@＝＋－＠])/gu;
/** A spreadsheet may also split a semicolon-separated file at its commas, so text after a comma could become a formula. */
const FORMULA_AFTER_COMMA = /(?<=,)(?=[\s\p{Cc}\p{Cf}"']*[=+\-@＝＋－＠])/gu;
const FORMULA_LEAD = /[;,]?[\s\p{Cc}\p{Cf}"']+([=+\-@＝＋－＠])?/gu;
const NUMERAL = /^\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;
const PLAIN = /^[\w°%][\w./-]*$/;

// biome-ignore lint/style/noRestrictedGlobals: formats a timestamp, and reads no clock
const isoOf = (timeMs: number): string => new Date(timeMs).toISOString();

/** Such as 2026-03-29 14:30:00, which spreadsheets read as a date. With a fraction, Excel would show only minutes and seconds. */
export function localTime(timeMs: number, timeZone: string): string {
  const iso = isoOf(timeMs + utcOffsetMs(timeZone, timeMs));
  return `${iso.slice(0, 10)} ${iso.slice(11, 19)}`;
}

export const columnsOf = ({ everyMs, extra = [] }: ExportStart): string[] =>
  everyMs ? [...AGGREGATE_COLUMNS, ...extra] : RAW_COLUMNS;

export interface CsvDialect {
  separator: ',' | ';';
  decimalMark: '.' | ',';
}

const RFC_4180: CsvDialect = { separator: ',', decimalMark: '.' };

/** The CSV that spreadsheets expect in a locale, such as `de`, `pt-BR` or `fr_FR.UTF-8`. Undefined for an unknown locale. */
export function csvDialect(locale: string): CsvDialect | undefined {
  const tag = locale.replace(/[.@].*/, '').replaceAll('_', '-');
  if (tag === 'C' || tag === 'POSIX') return RFC_4180;
  try {
    if (Intl.NumberFormat.supportedLocalesOf(tag).length === 0) return undefined;
  } catch {
    return undefined;
  }
  if ((0.5).toLocaleString(tag, { numberingSystem: 'latn' }).includes(',')) return { separator: ';', decimalMark: ',' };
  // Switzerland and Liechtenstein separate with semicolons despite their decimal point.
  return /-(?:CH|LI)\b/i.test(tag) ? { separator: ';', decimalMark: '.' } : RFC_4180;
}

/** RFC 4180 quoting. Numbers stay numbers, and text is never a formula. */
export function csvCell(value: string | number | null, { separator, decimalMark }: CsvDialect = RFC_4180): string {
  if (typeof value === 'number' && decimalMark === ',') return String(value).replace('.', ',');
  if (typeof value !== 'string' || PLAIN.test(value)) return String(value ?? '');
  const text = (separator === ',' ? value : value.replace(FORMULA_AFTER_COMMA, "'")).replace(FORMULA_START, "'");
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Removes the apostrophes that `csvCell` adds, in linear time. */
export function unguarded(cell: string, separator: string): string {
  if (!cell.includes("'")) return cell;
  const guard = separator === ';' ? /(?<=[,;\t\r\n])'/g : /(?<=[;\t\r\n])'/g;
  return `;${cell}`.replace(FORMULA_LEAD, (lead, sign) => (sign ? lead.replace(guard, '') : lead)).slice(1);
}

/** `time_utc` has the milliseconds, and disambiguates the hour that daylight saving repeats. */
export function csvEncoder(start: ExportStart, columns = columnsOf(start), dialect: CsvDialect = RFC_4180): Encoder {
  const names = ['time', ...columns, 'time_utc'];
  // MORE_COLUMNS and the extra columns follow `time_utc`. Keep this order, since spreadsheets and scripts read columns by position.
  const rank = (at: number): number => Number([...MORE_COLUMNS, ...(start.extra ?? [])].includes(names[at] as string));
  const order = [...names.keys()].sort((one, other) => rank(one) - rank(other));
  const joined = (texts: string[]): string => `${order.map((at) => texts[at]).join(dialect.separator)}\n`;
  // Quotes distinguish the text "42" from the number for an import. Other CSV readers see the same cell.
  const written = (cell: ExportRow[number], at: number): string =>
    columns[at] === 'value' && typeof cell === 'string'
      ? csvCell(cell, dialect).replace(NUMERAL, '"$&"')
      : csvCell(cell, dialect);
  const line = ([timeMs, ...cells]: ExportRow): string =>
    joined([localTime(timeMs, start.timeZone), ...cells.map(written), isoOf(timeMs)]);
  return { head: joined(names), rows: (rows) => rows.map(line).join('') };
}

export function ndjsonEncoder(start: ExportStart): Encoder {
  const keys = columnsOf(start).map((name) => `,"${name}":`);
  const line = ([timeMs, ...cells]: ExportRow): string => {
    const offsetMs = utcOffsetMs(start.timeZone, timeMs);
    const zone = `${offsetMs < 0 ? '-' : '+'}${isoOf(Math.abs(offsetMs)).slice(11, 16)}`;
    const rest = cells.map((cell, at) => keys[at] + JSON.stringify(cell)).join('');
    return `{"time":"${isoOf(timeMs + offsetMs).slice(0, -1)}${zone}","ts":${timeMs}${rest}}\n`;
  };
  return { head: '', rows: (rows) => rows.map(line).join('') };
}
