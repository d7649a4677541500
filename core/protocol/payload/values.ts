import type { MetricValue } from '../reading.ts';
import { isUnitSymbol } from '../unit-names.ts';
import { isConvertible, isUnit } from './units.ts';

export const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
/** Text that looks numeric but is an identifier: leading zeros, more digits than a double holds, a phone number, or hex with an E. */
const IDENTIFIER = /^(?:0\d+|\d{16,}|\+\d{9,}|\d{2,}e\d+|\de\d{2,})$/i;
/** Spellings of a missing value in C, Arduino (`ovf`, and `?` for %f on AVR), Python, JavaScript and Home Assistant. */
const UNAVAILABLE =
  /^(?:[+-]?(?:nan(?:\(\w*\))?|inf(?:inity)?|ovf|1\.#(?:inf|ind|qnan)0*)|null|nil|none|undefined|unavailable|unknown|#?n\/a|na|\?|-*)$/i;
const BOOLEAN = /^(?:(on|true)|off|false)$/i;
const DECIMAL_COMMA = /^[+-]?\d+,\d+$/;
/** Numbers that may have thousands separators: `1,013`, `1,013.25` and `1.013,25`. */
const GROUPED = /^\s*[+-]?[1-9]\d{0,2}(?:,\d{3}|(?:,\d{3})+\.\d+|(?:\.\d{3})+,\d+)(?:\s*$|\s?[%°]|\s[A-Za-z]{1,4}$)/;
/** A number with an optional unit, in DSMR after `*`. Three digits after a comma do not match, because the comma may separate thousands. */
const QUANTITY = /^([+-]?\d+(?:\.\d+|,\d\d?)?)(\s?|\*(?=.))([^\d\s.,*]\S*)?$/;

/** A number, a boolean, null for "unavailable", or else the text itself. */
export function parseValue(raw: unknown): MetricValue | null {
  if (typeof raw === 'bigint' && isUnsafeInteger(String(raw))) return String(raw);
  if (typeof raw === 'number' || typeof raw === 'bigint') return Number.isFinite(Number(raw)) ? Number(raw) : null;
  if (typeof raw === 'boolean') return raw;
  if (typeof raw !== 'string') return null;
  const text = raw.replaceAll('\0', ' ').replace('−', '-').trim();
  if (DECIMAL.test(text)) return IDENTIFIER.test(text) || isUnsafeInteger(text) ? raw : parseValue(Number(text));
  if (DECIMAL_COMMA.test(text) && !mayHaveThousands(text)) return parseValue(Number(text.replace(',', '.')));
  const flag = BOOLEAN.exec(text);
  if (flag !== null) return flag[1] !== undefined;
  return UNAVAILABLE.test(text) ? null : raw;
}

/** Whether a double may round the integer, which is therefore stored as text. */
export function isUnsafeInteger(text: string): boolean {
  return /^[+-]?\d{16,}$/.test(text) && !Number.isSafeInteger(Number(text));
}

/** As JSON.parse, but an unsafe integer becomes a string. */
export function parseJsonExactly(text: string): unknown {
  if (!/(?:^|[:,[\s-])\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value: unknown, { source = '' }: { source?: string } = {}) =>
    isUnsafeInteger(source) ? source : value,
  );
}

export function mayHaveThousands(text: string): boolean {
  return GROUPED.test(text);
}

/**
 * Reads `21.5 °C` and `40%`. Where only a number makes sense (`isNumeric`), also `007` and `12V`.
 * `keepsText` marks the forms, such as `12 m3`, that stay text in a field that already holds text.
 */
export function parseQuantity(
  text: string,
  isNumeric: boolean,
): { value: number; unit: string | undefined; keepsText?: true } | undefined {
  const [, digits, space, unit] = QUANTITY.exec(text.trim()) ?? [];
  if (digits === undefined || isUnsafeInteger(digits)) return undefined;
  const isClear = unit !== undefined && (space !== '' || /[.,]/.test(digits) || /^[%°]/.test(unit));
  const value = Number(digits.replace(',', '.'));
  if (!Number.isFinite(value)) return undefined;
  if (space === '*') return unit && isConvertible(unit) ? { value, unit, keepsText: true } : undefined;
  if ((isNumeric || isClear) && (unit === undefined || isUnit(unit))) return { value, unit };
  // Without a space, `3B` and `12dB` may be a code or hexadecimal.
  const isQuantity =
    unit !== undefined &&
    isUnitSymbol(unit) &&
    ((isClear && space + unit !== 'B') || !/^(?:[^L]|[\da-fA-F]+)$/.test(unit));
  return isQuantity ? { value, unit, keepsText: true } : undefined;
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
