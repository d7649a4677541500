import { metricOf } from '../metrics.ts';
import { spend } from './budget.ts';
import { timeKeyRank, timeOf } from './timestamps.ts';
import { type FieldIssue, PAYLOAD_LIMITS } from './types.ts';
import { isObject } from './values.ts';

type Json = Record<string, unknown>;

const withCapitals = (keys: string): string[] =>
  keys.split(' ').flatMap((key) => [key, key.charAt(0).toUpperCase() + key.slice(1)]);
/** The keys that may name the metric in a `{name, value}` item, in order of preference. */
const NAME_KEYS = withCapitals('name metric key variable parameter measurement value_type type label tag sensor id');
const VALUE_KEYS = withCapitals('value val');
const UNIT_KEYS = withCapitals('unit units uom unit_of_measurement');
/** The keys that may identify a sensor in a list, in order of preference. */
const ID_KEYS = withCapitals(
  'id ID sensor_id sensorId probe_id probeId serial address channel ch sensor probe name mac addr',
);
/** The path of a list whose ids number events. Each would get fields of its own, without end. */
const EVENTS = /(?:histor\w*|(?<!ana)logs?|events|alarms|alerts|errors|messages|detections|objects)\.$/i;
const RECORD_ID = /^(?:\d{3,}|[\da-f]{8}-[\da-f-]{27})$/i;

export function isValueKey(key: string): boolean {
  return VALUE_KEYS.includes(key);
}

export function isHeaderKey(key: string): boolean {
  return key === 'seq' || key === 'boot' || key === 'tq' || timeKeyRank(key) >= 0;
}

export function valueKeyOf(json: Json): string | undefined {
  return VALUE_KEYS.find((key) => json[key] === null || (key in json && typeof json[key] !== 'object'));
}

export function unitKeyOf(json: Json): string | undefined {
  return UNIT_KEYS.find((key) => typeof json[key] === 'string');
}

export function putUnique(json: Json, wanted: string, value: unknown): void {
  let key = wanted;
  for (let copy = 2; Object.hasOwn(json, key); copy++) key = `${wanted}~${copy}`;
  json[key] = value;
}

/**
 * Merges `{name, value}` items into ordinary objects. Consecutive items with equal time, seq, boot and tq share one, until a name
 * repeats.
 */
export function foldNamedValues(items: readonly unknown[]): unknown[] {
  const folded: unknown[] = [];
  let open: { header: [string, unknown][]; json: Json } | undefined;
  for (const item of items) {
    const named = isObject(item) ? namedFields(item) : undefined;
    if (named === undefined) {
      folded.push(item);
      continue;
    }
    const header = Object.entries(item as Json).filter(([key]) => isHeaderKey(key));
    const fits = (json: Json): boolean =>
      header.every(([key, value]) => json[key] === value) && named.every(([key]) => !(key in json));
    if (open?.header.length !== header.length || !fits(open.json)) {
      open = { header, json: Object.assign(Object.create(null), Object.fromEntries(header)) };
      folded.push(open.json);
    }
    for (const [key, value] of named) open.json[key] = value;
  }
  return folded;
}

/**
 * Replaces each nested list whose entries have an id by an object with the ids as keys, since an entry's position changes when another is
 * absent. A numeric id gets its key as a prefix, as in `channel2`, to tell it from a position. If `namesInUse` has a field of the list by
 * position, the positions are kept too. A list is left alone if `isDescribed` holds for an entry, since those name their own fields,
 * unless only their ids tell them apart.
 */
export function keyedById(json: unknown, namesInUse: () => readonly string[], isDescribed = isNamedValue): unknown {
  const visit = (value: unknown, path: string, depth: number): unknown => {
    if (depth >= PAYLOAD_LIMITS.depthMax || path.length > PAYLOAD_LIMITS.nameLengthMax) return value;
    if (!isObject(value)) return Array.isArray(value) && path ? visitList(value, path, depth) : value;
    let copy: Json | undefined;
    for (const key in value) {
      const child = typeof value[key] === 'object' ? visit(value[key], `${path}${key}.`, depth + 1) : value[key];
      if (child !== value[key]) copy = Object.assign(copy ?? { ...value }, { [key]: child });
    }
    return copy ?? value;
  };
  const visitList = (list: unknown[], path: string, depth: number): unknown => {
    if (!list.every(isObject) || EVENTS.test(path)) return list;
    const isId = (id: unknown): boolean => Number.isInteger(id) || (typeof id === 'string' && id !== '');
    const idKey = ID_KEYS.find(
      (key) => list.every((entry) => isId(entry[key])) && new Set(list.map((entry) => entry[key])).size === list.length,
    );
    if (idKey === undefined || list.every((entry) => Object.keys(entry).length === 1)) return list;
    const keyOf = (id: unknown): string => (/^\d+$/.test(String(id)) ? idKey + id : String(id));
    const isInUse = (suffix: string): boolean => {
      const starts = list.map((entry) => `${path}${keyOf(entry[idKey])}.${suffix}`);
      return namesInUse().some((name) => starts.some((start) => name.startsWith(start)));
    };
    // A running number or a UUID beside a time identifies a record, unless several entries have had the same time.
    const isRecord = (entry: Json): boolean => RECORD_ID.test(String(entry['id'])) && timeOf(entry) !== undefined;
    if (idKey === 'id' && list.some(isRecord) && new Set(list.map(timeOf)).size === list.length && !isInUse(''))
      return list;
    // Entries such as `{id, type, value}` need their ids once two of them have had the same name.
    const needsIds = (): boolean => {
      const nameKey = nameKeyOf(list[0] as Json);
      if (isDescribed !== isNamedValue || nameKey === idKey || !list.every(isNamedValue)) return false;
      if (list.some((entry) => timeOf(entry) !== undefined)) return false;
      const names = list.map((entry) => namedFields(entry)?.[0]?.[0]);
      return new Set(names).size < list.length || isInUse(String(nameKey));
    };
    if (list.some(isDescribed) && !needsIds()) return list;
    const entries = list.map(({ [idKey]: id, ...rest }) => [keyOf(id), visit(rest, `${path}${keyOf(id)}.`, depth + 1)]);
    const isByPosition = (name: string): boolean => /^\d+(?:\.|$)/.test(`.${name}`.split(`.${path}`)[1] ?? '');
    return { ...(namesInUse().some(isByPosition) && list), ...Object.fromEntries(entries) };
  };
  return visit(json, '', 0);
}

/** Reports a list whose first objects seem to be different sensors with the same fields. */
export function mergeIssues([first, second]: readonly unknown[]): FieldIssue[] {
  if (!isObject(first) || !isObject(second) || timeOf(first) !== timeOf(second)) return [];
  const field = [...NAME_KEYS, 'channel'].find((key) => key in first && key in second && first[key] !== second[key]);
  const isMerged = Object.keys(first).some((key) => key !== field && !isHeaderKey(key) && key in second);
  return field && isMerged
    ? [{ field, reason: 'differs within the list, but its objects are stored in the same fields' }]
    : [];
}

const isNamedValue = (item: Json): boolean => namedFields(item) !== undefined;
const nameKeyOf = (item: Json): string | undefined =>
  NAME_KEYS.find((key) => typeof item[key] === 'string' && item[key] !== '');

function namedFields(item: Json): [string, unknown][] | undefined {
  const isText = (key: string): boolean => typeof item[key] === 'string' && item[key] !== '';
  const [nameKey, valueKey, unitKey] = [nameKeyOf(item), valueKeyOf(item), unitKeyOf(item)];
  if (nameKey === undefined || valueKey === undefined) return undefined;
  // Add `type` to the name only if it is a known quantity; it may also be a data type.
  const quantity = isText('type') && metricOf(item['type'] as string) ? ['type'] : [];
  const nameKeys = ['location', 'room', 'sensor', nameKey, ...quantity].filter(isText);
  const path = [...new Set(nameKeys.map((key) => item[key]))].join('.');
  const name = isHeaderKey(path) ? `${path}.value` : path;
  spend(name.length * Object.keys(item).length, 'field names');
  return Object.entries(item).flatMap(([key, value]): [string, unknown][] => {
    if (key === valueKey) return [[name, unitKey === undefined ? value : { value, unit: item[unitKey] }]];
    return key === unitKey || nameKeys.includes(key) || isHeaderKey(key) ? [] : [[`${name}.${key}`, value]];
  });
}
