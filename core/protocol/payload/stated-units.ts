import { metricOf } from '../metrics.ts';
import { spend } from './budget.ts';
import { foldNamedValues, isHeaderKey, putUnique, unitKeyOf, valueKeyOf } from './named-values.ts';
import { type FieldIssue, PAYLOAD_LIMITS } from './types.ts';
import { convertUnit, isConvertible } from './units.ts';
import { isObject, parseValue } from './values.ts';

type Json = Record<string, unknown>;

interface Stated {
  /** The stated units, by flattened field name. */
  units: Record<string, string>;
  issues: FieldIssue[];
}

/** Matches the suffix of a key that states a unit, such as `temperature_unit` or `TempUnit`. The rest names the metric. */
export const UNIT_SUFFIX = /(?:^|[_. -])(?:[Uu]nits?|UNITS?|uom|unit_of_measurement)$|(?<=[a-z])Units?$/;
/** `hourly_units` is a table of the units in `hourly`, as in Open-Meteo. */
export const TABLE_SUFFIX = '_units';
/** Units that fit too many metrics (such as `co2` or `uptime`) to be applied when a unit key could refer to several numbers. */
const GENERIC_UNIT = /^(?:%|\/|ms|min|h|d)$/;

/** Collects the units that a payload states, and replaces each `{value, unit}` by its value. */
export function readStatedUnits(json: Json): Stated & { values: Json } {
  const stated: Stated = { units: Object.create(null), issues: [] };
  return { values: readObject(json, '', 1, stated), ...stated };
}

function readObject(json: Json, prefix: string, depth: number, stated: Stated): Json {
  const keys = Object.keys(json);
  if (depth >= PAYLOAD_LIMITS.depthMax || prefix.length > PAYLOAD_LIMITS.nameLengthMax) return json;
  const values = { ...json };
  const stored = keys.slice(0, PAYLOAD_LIMITS.fieldsMax).filter((key) => depth > 1 || !isHeaderKey(key));
  for (const key of stored) {
    const child = Array.isArray(json[key]) ? keyed(json[key]) : json[key];
    if (isObject(child) && !unwrap(values, key, child, prefix, stated)) {
      values[key] = readObject(withUnitTable(child, json[key + TABLE_SUFFIX]), `${prefix}${key}.`, depth + 1, stated);
    }
  }
  const unitKeys = stored.filter((key) => UNIT_SUFFIX.test(key));
  if (unitKeys.length === 0) return values;
  const numbers = stored.filter((key) => typeof parseValue(values[key]) === 'number');
  // Apply longer keys first, because they are more specific.
  for (const key of unitKeys.sort((a, b) => b.length - a.length)) {
    applyUnit(key.replace(UNIT_SUFFIX, '').toLowerCase(), json[key], numbers, prefix, stated);
  }
  return values;
}

/** Replaces each number that the table gives a fitting unit by a `{value, unit}`. */
export function withUnitTable(json: Json, table: unknown): Json {
  if (!isObject(table)) return json;
  const entries = Object.entries(json).map(([key, value]) => {
    const unit = table[key];
    if (typeof value !== 'number' || typeof unit !== 'string' || isHeaderKey(key)) return [key, value];
    const fits = metricOf(key) ? convertUnit(key, 1, unit) !== undefined : isConvertible(unit);
    return [key, fits ? { value, unit } : value];
  });
  return Object.fromEntries(entries);
}

/** Converts a list of objects to one object, keyed by the items' names or else by index. */
function keyed(list: unknown[]): unknown {
  if (!list.some(isObject)) return list;
  const folded = foldNamedValues(list);
  return folded.length === 1 && folded[0] !== list[0] ? folded[0] : { ...list };
}

/** If `child` is a `{value, unit, …}` object, flattens it into `values` and returns true. */
function unwrap(values: Json, key: string, child: Json, prefix: string, { units }: Stated): boolean {
  const [valueKey, unitKey] = [valueKeyOf(child), unitKeyOf(child)];
  if (valueKey === undefined || (unitKey === undefined && metricOf(key) === undefined)) return false;
  spend(key.length * Object.keys(child).length, 'field names');
  for (const [name, value] of Object.entries(child)) {
    if (name === valueKey) values[key] = value;
    else if (name === unitKey) units[prefix + key] = String(value).trim();
    else if (!/^display_?name$/i.test(name)) putUnique(values, `${key}.${name}`, value);
  }
  return true;
}

/** `given` is a unit for the numbers whose names start with `subject`, or a table of units by name. */
function applyUnit(subject: string, given: unknown, numbers: string[], prefix: string, stated: Stated): void {
  spend(numbers.join().length / 2, 'units');
  const exact = isObject(given) ? [] : numbers.filter((key) => key.toLowerCase() === (subject || 'value'));
  const targets = exact.length > 0 ? exact : numbers.filter((key) => key.toLowerCase().startsWith(subject));
  const isSpecific = isObject(given) || targets.length === 1;
  for (const key of targets) {
    const [field, text] = [prefix + key, isObject(given) ? given[key] : given];
    const unit = typeof text === 'string' ? text.trim() : '';
    if (unit === '' || field in stated.units || metricOf(field) === undefined) continue;
    const fits = convertUnit(field, 1, unit) !== undefined;
    if (fits && (isSpecific || !GENERIC_UNIT.test(unit))) stated.units[field] = unit;
    else if (isSpecific || unit === 'imperial') {
      stated.issues.push({ field, reason: `cannot be converted from "${unit.slice(0, 32)}", so it is stored as sent` });
    }
  }
}
