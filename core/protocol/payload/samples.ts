import { DAY_MS } from '../../base/time/units.ts';
import { READING_LIMITS } from '../reading.ts';
import { spend } from './budget.ts';
import { DECLARE_KEY } from './declared.ts';
import { isHeaderKey, unitKeyOf } from './named-values.ts';
import { fieldName } from './names.ts';
import { TABLE_SUFFIX, UNIT_SUFFIX, withUnitTable } from './stated-units.ts';
import { parseTimestamp, timeKeysOf } from './timestamps.ts';
import type { DeviceUpdate, FieldIssue, NormalReading } from './types.ts';
import { isObject } from './values.ts';

type Json = Record<string, unknown>;

/** Marks an object as a sample from a list. */
export const LISTED: unique symbol = Symbol('listed');
export const isListed = (item: unknown): boolean => isObject(item) && LISTED in item;

const DEPTH_MAX = 4;
const AGE_MS_MAX = 366 * DAY_MS;
/** Keys that say nothing about what was measured, and so do not become part of a field's name. */
const CONTAINER =
  /^(?:readings|measurements|samples|records|data|values|history|(?:data)?(?:logs?|points)|batch|buffer|entries|items|(?:time)?series|results?|payload|telemetry|feeds|observations)$/i;
/** Keys of lists that are samples over time, however poor their times are. */
const LOG = /^(?:samples|history|(?:data)?logs?|buffer|(?:time)?series)$/i;
/** Like CONTAINER, but a device that already has fields with these keys in their names keeps them. */
const SENSOR_LIST = /^(?:sensor|device)[_-]?(?:data|readings|values)$/i;
const OTHER_TIME = /^(?:t|at|dt|times|timestamps|(?:created|sampled|observed)_?at|(?:sample|measure)_?time)$/i;
const SENSOR =
  /^(?:(?:sensor|device|node|probe)(?:_?id)?|id|name|metric|key|type|label|ch(?:annel)?|mac|addr(?:ess)?|serial|room|location)$/i;
const LOCAL_TIME = /[T ]\d\d?:[\d:.]+$/;

const statesUnits = ([key, value]: [string, unknown]): boolean =>
  UNIT_SUFFIX.test(key) && (isObject(value) ? Object.values(value) : [value]).every((each) => typeof each === 'string');
const timeKeyOf = (json: Json): string | undefined =>
  timeKeysOf(json)[0] ?? Object.keys(json).find((key) => OTHER_TIME.test(key));

/** The unit keys that may apply to any list in the object; undefined if there are none. */
export function unitsIn(json: Json): Json | undefined {
  const isTable = ([key, value]: [string, unknown]): boolean =>
    isObject(value) && key.endsWith(TABLE_SUFFIX) && key.slice(0, -TABLE_SUFFIX.length) in json;
  const stated = Object.entries(json).filter((entry) => statesUnits(entry) && !isTable(entry));
  return stated.length === 0 ? undefined : Object.fromEntries(stated);
}

/**
 * Splits an object into one for each sample in its lists, and one for its other values. Undefined if it has no such list. If `fieldsOf`
 * shows that the device has a list's fields by index, those continue beside the samples.
 */
export function splitSamples(
  json: Json,
  receivedMs: number,
  fieldsOf: () => string[],
  issues: FieldIssue[],
): Json[] | undefined {
  if (DECLARE_KEY in json || !hasList(json, 0)) return undefined;
  const samples: Json[] = [];
  let indexed: string | undefined;
  /** Returns what remains of the value without its samples. `units` are the unit keys beside it, and `table` its own units. */
  const take = (value: unknown, path: string[], units: Json, table?: unknown): unknown => {
    if (typeof value !== 'object' || value === null || path.length > DEPTH_MAX) return value;
    const [rows, rest] = Array.isArray(value) ? [value] : rowsOfColumns(value as Json);
    const entries = Object.entries(rest ?? {});
    const stated = (rest && unitsIn(value as Json)) ?? units;
    const timed = timedRows(rows, path, receivedMs, issues);
    if (timed) spend((timed.length * (JSON.stringify(stated).length + path.join().length)) / 4, 'field names');
    if (timed) {
      indexed ??= fieldsOf().join('\n');
      const last = path.at(-1) ?? '';
      const isPlain = !rest && SENSOR_LIST.test(last) && !new RegExp(`${last}(?:\\.\\D|$)`, 'm').test(indexed);
      const prefix = isPlain ? path.slice(0, -1) : path;
      for (const row of timed)
        samples.push({ ...named({ ...stated, ...withUnitTable(row, table) }, prefix), [LISTED]: true });
      const lists = rest ? Object.keys(rows[0] as Json) : path.slice(-1);
      if (lists.some((key) => indexed?.includes(`${key}.0`))) return value;
    }
    if (timed === undefined && (rows.length > 0 || rest === undefined)) return value;
    const left = entries.map(
      ([key, each]) => [key, take(each, [...path, key], stated, rest?.[key + TABLE_SUFFIX])] as const,
    );
    const kept = left.filter(([, each]) => each !== undefined);
    return kept.some(([key]) => path.length > 0 || !isHeaderKey(key)) ? Object.fromEntries(kept) : undefined;
  };
  const rest = take(json, [], {});
  if (samples.length === 0) return undefined;
  // One reading must carry the message's sequence number, or that would count as lost.
  const last = (rest as Json | undefined) ?? { boot: json['boot'], seq: json['seq'], ...samples.pop() };
  return [...samples, last];
}

/**
 * Sorts a message's readings by time, and joins the samples of one instant. A sample is identified by its time, so that a repeated list is
 * stored once. It is history, which switches nothing, if the message has newer values of its fields.
 */
export function orderSamples(updates: DeviceUpdate[]): DeviceUpdate[] {
  const timeOf = ({ reading }: DeviceUpdate): number => reading?.tsMs ?? Number.MAX_VALUE;
  const later = new Set<string>();
  const kept: DeviceUpdate[] = [];
  for (const update of updates.sort((a, b) => timeOf(a) - timeOf(b)).reverse()) {
    const [{ reading }, next] = [update, kept.at(-1)?.reading];
    const names = Object.keys(reading?.metrics ?? {}).concat(reading?.unavailable ?? []);
    const isPast = names.every((name) => later.has(name) || isHeaderKey(name));
    for (const name of names) later.add(name);
    if (reading?.isListed && reading.tsMs !== undefined) {
      if (next?.tsMs === reading.tsMs && (next.isListed || repeats(next, reading))) {
        next.isKeyedByTime = true;
        for (const key of ['metrics', 'units', 'convertedFrom', 'texts', 'labels'] as const)
          if (reading[key]) Object.assign(next, { [key]: Object.assign(next[key] ?? {}, reading[key]) });
        if (reading.issues) next.issues = reading.issues.concat(next.issues ?? []);
        if (reading.unavailable) next.unavailable = reading.unavailable.concat(next.unavailable ?? []);
        if (!isPast) next.timing = undefined;
        continue;
      }
      reading.isKeyedByTime = true;
      if (isPast) reading.timing = 'history';
    }
    kept.push(update);
  }
  return kept.reverse();
}

/** Whether the values beside a list include one of its samples. A sequence number would give them a point of their own. */
function repeats({ seq, metrics }: NormalReading, sample: NormalReading): boolean {
  return seq === undefined && Object.entries(sample.metrics).every(([name, value]) => metrics[name] === value);
}

/** Whether there is a list of anything but numbers too small to be times. */
function hasList(value: unknown, depth: number): boolean {
  if (Array.isArray(value)) return typeof value[0] !== 'number' || value[0] > 1e9;
  return isObject(value) && depth < DEPTH_MAX && Object.values(value).some((each) => hasList(each, depth + 1));
}

/** Reads `{"time":[…],"level":[…]}`. */
function rowsOfColumns(json: Json): [rows: unknown[], rest: Json] {
  const lists = Object.entries(json).filter((entry): entry is [string, unknown[]] => Array.isArray(entry[1]));
  const times = json[timeKeyOf(Object.fromEntries(lists)) ?? ''];
  if (!Array.isArray(times)) return [[], json];
  const columns = new Map(lists.filter(([, list]) => list.length === times.length));
  spend((times.length * [...columns.keys()].join().length) / 4, 'field names');
  const rows = times.map((_, at) => Object.fromEntries([...columns].map(([key, list]) => [key, list[at]])));
  return [rows, Object.fromEntries(Object.entries(json).filter(([key]) => !columns.has(key)))];
}

/**
 * The rows with their times under `ts`; undefined unless they are one sensor's, over time. A row is dropped, with an issue, if its time is
 * not in the past year, or if a later row has the same time and fields.
 */
function timedRows(list: unknown[], path: string[], receivedMs: number, issues: FieldIssue[]): Json[] | undefined {
  const isLog = LOG.test(path.at(-1) ?? '');
  const rows = new Map<number, Json>();
  let [ahead, unset, repeated] = [0, 0, 0];
  for (const item of list) {
    const row: unknown = Array.isArray(item) && item.length === 2 ? { ts: item[0], value: item[1] } : item;
    const key = isObject(row) && Object.keys(row).length > 1 ? timeKeyOf(row) : undefined;
    if (!isObject(row) || key === undefined) {
      if (!isLog) return undefined;
      unset++;
      continue;
    }
    const { [key]: time, ...values } = row;
    const ts = /utc/i.test(key) ? parseTimestamp(time, 'UTC') : time;
    const ageMs = receivedMs - (parseTimestamp(ts, 'UTC') ?? 0);
    const aheadMsMax = typeof ts === 'string' && LOCAL_TIME.test(ts) ? (14 / 24) * DAY_MS : READING_LIMITS.futureMsMax;
    const isOtherSensor = (name: string): boolean =>
      SENSOR.test(name) &&
      ('value' in row || !CONTAINER.test(path.at(-1) ?? '') || row[name] !== (list[0] as Json | null)?.[name]);
    if (Object.keys(values).some(isOtherSensor)) return undefined;
    if (ageMs > AGE_MS_MAX) unset++;
    else if (ageMs < -aheadMsMax) ahead++;
    else {
      const earlier = rows.get(ageMs) ?? (Object.create(null) as Json);
      if (Object.keys(values).some((name) => name in earlier)) repeated++;
      rows.set(ageMs, Object.assign(earlier, values, { ts }));
    }
  }
  // Several future times make a forecast, and mostly shared times a list of sensors.
  const isOtherList =
    path.some((key) => /forecast|price/i.test(key)) || (!isLog && (ahead > 1 || repeated >= rows.size));
  if (rows.size === 0 || isOtherList) return undefined;
  const dropped = ahead + unset + repeated;
  const reason = `has samples with an unset, future or repeated time, which are not stored: ${dropped} of ${list.length}`;
  if (dropped > 0) issues.push({ field: fieldName(path.join('.') || 'time'), reason });
  return [...rows.values()];
}

function named(row: Json, path: string[]): Json {
  const name = path.filter((key) => !CONTAINER.test(key)).join('.');
  if (name === '') return row;
  const { ts, ...values } = row;
  const [only = '', ...others] = Object.keys(values).filter((key) => !UNIT_SUFFIX.test(key));
  if (others.length > 0 || !/^v(?:al|alues?)?$/i.test(only)) return { [name]: values, ts };
  const { [only]: value, ...units } = values;
  return unitKeyOf(units) ? { [name]: { value, ...units }, ts } : { [name]: value, ...units, ts };
}
