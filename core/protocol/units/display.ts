import { metricIn } from '../metrics.ts';

/** `metric` shows every value as it is stored. */
export const UNIT_SYSTEMS = ['metric', 'us'] as const;
export type UnitSystem = (typeof UNIT_SYSTEMS)[number];

/** Prefixes of a unit. `Δ°C` is a temperature difference. `?°C` may be a temperature or a difference, and so is not converted. */
export const MARKS = { difference: 'Δ', unclear: '?' };
export const CELSIUS = /^(?:[°º] ?C|C|℃|Cel|degC|celsius)$/i;

/** `size` is one US unit in the stored unit (NIST SP 811, appendix B), and `zero` is the stored unit's zero in the US unit. */
type UsUnit = [stored: RegExp, symbol: string, size: number, decimals: number, zero?: number];

// kPa is absent, because US growers also use it for vapour pressure deficit and soil tension.
const US_UNITS: UsUnit[] = [
  [CELSIUS, '°F', 5 / 9, 1, 32],
  [/^m\/s$/, 'mph', 0.44704, 1],
  [/^km\/h$/, 'mph', 1.609344, 1],
  [/^mm$/, 'in', 25.4, 2],
  [/^cm$/, 'in', 2.54, 1],
  [/^m$/, 'ft', 0.3048, 2],
  [/^km$/, 'mi', 1.609344, 2],
  [/^(?:hPa|mbar)$/, 'inHg', 33.8638866667, 2],
  [/^bar$/, 'psi', 0.0689475729317, 1],
  [/^(?:l|lit(?:re|er)s?)$/i, 'gal', 3.785411784, 2],
  [/^m[³3]$/, 'ft³', 0.028316846592, 1],
  [/^kg$/, 'lb', 0.45359237, 2],
];
/** The end of a rate or an integral, as in `L/min` and `°C·d`. */
const OVER_TIME = /[/·](?:s|min|h|d|day)$/;

export interface Conversion {
  symbol: string;
  show(stored: number): number;
  /** Converts a stored value to the displayed unit, and formats it with the metric's decimal places and no symbol, such as "86.0". */
  number(stored: number): string;
  /** Formats a stored value with the displayed unit's symbol, such as "86.0 °F". */
  text(stored: number): string;
  /** Converts a stored setting, such as a limit, for a form field or a sentence. Rounds only a result with six or more decimals. */
  field(stored: number): number;
  /**
   * Converts a typed value to the stored unit. Returns `original` if `typed` equals `field(original)`, so that saving an unedited form adds
   * no rounding error.
   */
  store(typed: number, original?: number): number;
}

export interface DisplayUnit extends Conversion {
  /** For a hysteresis, an offset, a rate or a sum: 5 °C more is 9 °F more, not 41. */
  difference: Conversion;
}

/**
 * Returns the conversions between a metric's stored unit and the unit shown in `system`. The stored unit is fixed for a built-in metric,
 * and is otherwise `unit`. In both cases, a `unit` of `Δ°C` is converted as a temperature difference, and `?°C` is not converted.
 * `?` alone stands for an unknown unit.
 */
export function displayUnit(system: UnitSystem, metric: string, unit = ''): DisplayUnit {
  if (unit === MARKS.unclear) return displayUnit(system, '');
  const row = metricIn(metric, unit);
  const mark = Object.values(MARKS).find((each) => unit.startsWith(each) && CELSIUS.test(unit.slice(1)));
  const stored = row?.symbol ?? unit.slice(mark?.length);
  const us = system === 'us' && mark !== MARKS.unclear ? usUnitOf(stored) : undefined;
  const [, symbol = stored, size = 1, decimals = row?.decimals, zero = 0] = us ?? [];
  return { ...conversion(symbol, size, mark ? 0 : zero, decimals), difference: conversion(symbol, size, 0, decimals) };
}

function usUnitOf(unit: string): UsUnit | undefined {
  const find = (text: string) => US_UNITS.find(([stored]) => stored.test(text));
  const [base, time] = [find(unit.replace(OVER_TIME, '')), OVER_TIME.exec(unit)?.[0]];
  return find(unit) ?? (base && [base[0], base[1] + time, base[2], base[3]]);
}

const formats: Intl.NumberFormat[] = [];

function conversion(symbol: string, size: number, zero: number, decimals: number | undefined): Conversion {
  // Rounds to 8 decimals to remove conversion error, so that a stored -17.7777777778 °C shows as exactly 0 °F.
  const show = (stored: number) => (size === 1 ? stored : Number((stored / size + zero).toFixed(8)) + 0);
  const number = (stored: number) => {
    const digits = decimals ?? (Number.isInteger(stored) ? 0 : 2);
    formats[digits] ??= new Intl.NumberFormat('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
    return formats[digits].format(show(stored));
  };
  const field = (stored: number) => {
    const value = show(stored);
    if (!/\.\d{6}/.test(String(value))) return value;
    return Number(Math.abs(value) < 1 ? value.toPrecision(3) : value.toFixed(2));
  };
  const store = (typed: number, original?: number) => {
    if (original !== undefined && typed === field(original)) return original;
    // Round to 12 digits, as incoming readings are, so that a reading of 40 °F exactly equals a limit of 40 °F.
    return size === 1 ? typed : Number(((typed - zero) * size).toPrecision(12));
  };
  return { symbol, show, number, text: (stored) => `${number(stored)} ${symbol}`.trimEnd(), field, store };
}
