import { LatticeError } from '../../base/errors/index.ts';
import { pathOf } from './fields.ts';
import { objectOf } from './loose-json.ts';
import { splitPairs } from './pairs.ts';
import { timeKeyRank } from './timestamps.ts';
import { isUnit } from './units.ts';
import { mayHaveThousands, parseQuantity, parseValue } from './values.ts';

/*
 * Reads the lines that sketches and scripts print: a number, pairs such as `Temp: 21.5 C | Hum: 40 %`, or a row of values.
 * Such output is mixed with log text, so a line is refused unless each of its numbers has one possible meaning.
 */

export interface LineFormat {
  /** The names of a row's values. */
  columns?: readonly string[] | undefined;
  /** Without `columns`, the name of a lone value. Default: `value`. */
  name?: string | undefined;
}

/** Blanks or a bar between a value and the next key. */
const GAP = /(?<![:=,;\s|])[ \t|]+(?=\p{L}[^:=,;\t|]{0,99}[:=])/gu;
/** The sensor's name in `DHT22: Temp: 21.5`. */
const PREFIX = /^(\p{L}[^:=,;]{0,39}): +(?=\p{L}[^\s:=,;]{0,99} ?[:=])/u;
/** The word in `Temp: 21.5 Soil moisture: 40` that may be a unit or the start of a name. */
const UNIT_OR_NAME = /\d (\p{L}{3,99}) \p{L}[^\s:=,;]{0,99} ?[:=]/gu;
const DEGREES = /(?<=[\dn] ?)(?:[*'º]|deg(?:rees)? ?|° )([CF])\b/g;
/** The DHT library's example prints each temperature in both scales. */
const REPEATED_IN_FAHRENHEIT = /(?<=°C) {1,9}-?[\d.]+ ?°F/g;
const FAILED_READ = /^-?(?:nan|inf|ovf|null|none|n\/a)(?: ?[%°]?[CF]?| \S{1,12})$/i;
const WITH_UNIT = /^([+-]?\d+(?:[.,]\d+)?)( ?)([\p{L}%°][\p{L}\d/%°²³^]{0,11})$/u;
/** In order of precedence. Blanks separate only bare numbers, and a comma comes last because it may be a decimal comma. */
const SEPARATORS = [/;/, /\t/, /\|/, /, /, /(?<=^[-+\d.,na ]{1,999}[\dn]) +(?=[-+\dn][-+\d.,na ]{0,999}$)/, /,/];
const EXCERPT_LENGTH = 60;

/** A line's values as JSON for the normaliser. Throws SOCKET_INPUT for an ambiguous line; undefined for other text. */
export function parsePrinted(line: string, format: LineFormat): Record<string, unknown> | undefined {
  const [start = '', prefix] = PREFIX.exec(line) ?? [];
  const text = line.slice(start.length).replace(DEGREES, '°$1').replace(REPEATED_IN_FAHRENHEIT, '');
  const separated = text.replace(GAP, (gap) => (gap === ' ' ? gap : ';'));
  const word = [...separated.matchAll(UNIT_OR_NAME)].find(([, each = '']) => !isUnit(each))?.[1];
  if (word !== undefined)
    throw ambiguous(word, 'may be a unit or part of the next name; put a comma between the pairs');
  const isPairs = /=|^\p{L}[^:,;]*:/u.test(text);
  const pairs = isPairs ? splitPairs(separated) : rowOf(text.replace(/^[[(](.*)[\])]$/, '$1'), format);
  const entries = pairs?.map(([key = '', value = '']): [string, unknown] => [
    key.trim(),
    printedValue(key.trim(), value),
  ]);
  const isMeasured = (value: unknown): boolean => value !== undefined && typeof value !== 'string';
  if (entries === undefined || !entries.some(([, value]) => isMeasured(value))) return undefined;
  return objectOf(entries.map(([key, value]) => [prefix === undefined ? key : `${prefix}.${key}`, value ?? null]));
}

/** If the line is a header of exactly these columns, returns them in its order. */
export function columnsOfHeader(line: string, columns: readonly string[] = []): string[] | undefined {
  if (columns.length < 2) return undefined;
  const cells = line
    .toLowerCase()
    .replace(/^#|["']/g, '')
    .split(/[,;\t|]/.test(line) ? /[,;\t|]/ : ' ');
  const headings = cells.map((cell) => cell.trim()).filter((cell) => cell !== '');
  const named = headings.flatMap((heading) => columns.find((column) => column.toLowerCase() === heading) ?? []);
  return headings.length === columns.length && new Set(named).size === columns.length ? named : undefined;
}

export function excerptOf(text: string): string {
  return JSON.stringify(text.length > EXCERPT_LENGTH ? `${text.slice(0, EXCERPT_LENGTH)}…` : text);
}

function rowOf(text: string, { columns, name = 'value' }: LineFormat): string[][] | undefined {
  if (columns?.length === 1) return [[columns[0] as string, text]];
  if (columns === undefined && parseQuantity(text, false) !== undefined) return [[name, text]];
  const separator = SEPARATORS.find((each) => each.test(text));
  const cells = separator === undefined ? [text] : text.split(separator);
  if (cells.length !== columns?.length && cells.at(-1) === '') cells.pop();
  const names = columns ?? [name];
  if (cells.length === names.length) return names.map((column, at) => [column, cells[at] as string]);
  if (!cells.some((cell) => /^\s*[+-]?\d/.test(cell))) return undefined;
  if (columns !== undefined)
    throw ambiguous(text, `has ${cells.length} values, but ${columns.length} columns are named`);
  const what = /^[+-]?\d+,\d+$/.test(text) ? 'may be two values or have a decimal comma' : 'has values without names';
  throw ambiguous(text, `${what}; print name=value pairs, or set "columns" for a serial port or command`);
}

/** Undefined for an empty value. */
function printedValue(key: string, raw: string): unknown {
  const text = raw.trim().replace(/[,;&]$/, '');
  const quoted = /^(["'])(.*)\1$/s.exec(text)?.[2];
  const value = parseValue(quoted ?? text);
  if (FAILED_READ.test(text)) return null;
  if (value === null) return undefined;
  if (typeof value !== 'string') return value;
  const isText = quoted !== undefined || pathOf(key).isIdentifier || timeKeyRank(key) >= 0;
  if (isText || !/^[+-]?\d/.test(text)) return quoted ?? text;
  const [, digits = '', space, unit] = WITH_UNIT.exec(text) ?? [];
  const quantity = parseQuantity(text, true);
  const number = quantity?.value ?? (space || /[.,]/.test(digits) ? parseValue(digits) : undefined);
  if (typeof number === 'number') return unit === undefined ? number : { value: number, unit };
  const problem = mayHaveThousands(text) ? 'may have a thousands separator or a decimal comma' : 'is not one number';
  throw ambiguous(text, `(${key}) ${problem}`);
}

function ambiguous(text: string, problem: string): LatticeError {
  return new LatticeError('SOCKET_INPUT', `${excerptOf(text)} ${problem}.`);
}
