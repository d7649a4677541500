import { escapeName, quoteString } from '../../clients/store-client/index.ts';
import type { Point } from '../../protocol/index.ts';

export interface PointFault {
  fault: string;
}

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;
/** influxd reserves the extremes of int64. */
const STAMP_MIN = INT64_MIN + 2n;
const STAMP_MAX = INT64_MAX - 1n;

/**
 * Encodes a line without its line break, omitting empty tags and non-finite values. Returns a fault for a point without fields,
 * or a name with a line break or trailing backslash.
 */
export function encodePoint(point: Point): string | PointFault {
  return encodeLine(encodeSeries(point), point);
}

/** The start of a line: its measurement and tags. */
export function encodeSeries(point: Pick<Point, 'measurement' | 'tags'>): string | PointFault {
  if (point.measurement === '') return { fault: 'the measurement has no name' };
  if (!isWritable(point.measurement)) return { fault: `the measurement ${show(point.measurement)} cannot be written` };
  // Escapes `=` too. A measurement does not require it, but a literal backslash before `=` would be read as an escape.
  let line = escapeName(point.measurement);
  // Sorted tags save the store a sort.
  for (const name of inOrder(Object.keys(point.tags))) {
    const value = point.tags[name];
    if (value === undefined || value === null || value === '') continue;
    const [writtenKey, writtenValue] = [writtenName(name), writtenName(String(value))];
    if (writtenKey === undefined || writtenValue === undefined)
      return { fault: `the tag ${show(name)} cannot be written` };
    line += `,${writtenKey}=${writtenValue}`;
  }
  return line;
}

/** `series` is a result of `encodeSeries`, which many points can share. */
export function encodeLine(series: string | PointFault, point: Pick<Point, 'fields' | 'timeNs'>): string | PointFault {
  if (typeof series !== 'string') return series;
  let line = series;
  let separator = ' ';
  for (const name of Object.keys(point.fields)) {
    const text = encodeValue(point.fields[name]);
    if (text === undefined) continue;
    const written = writtenName(name);
    if (written === undefined) return { fault: `the field ${show(name)} cannot be written` };
    line += `${separator}${written}=${text}`;
    separator = ',';
  }
  if (separator === ' ') return { fault: 'no field has a value' };
  if (point.timeNs < STAMP_MIN || point.timeNs > STAMP_MAX)
    return { fault: `the timestamp ${point.timeNs} is out of range` };
  return `${line} ${point.timeNs}`;
}

/** Sorts the names, unless they are already sorted, as they usually are. */
function inOrder(names: string[]): string[] {
  for (let at = 1; at < names.length; at++) if ((names[at - 1] as string) > (names[at] as string)) return names.sort();
  return names;
}

function encodeValue(value: Point['fields'][string] | null | undefined): string | undefined {
  switch (typeof value) {
    case 'number':
      return Number.isFinite(value) ? String(value) : undefined;
    case 'bigint':
      return value >= INT64_MIN && value <= INT64_MAX ? `${value}i` : undefined;
    case 'boolean':
      return value ? 'true' : 'false';
    case 'string':
      return quoteString(value);
    default:
      return undefined;
  }
}

const PLAIN = /^[A-Za-z0-9_.-]+$/;

/** The escaped name; undefined if line protocol cannot represent it. */
function writtenName(name: string): string | undefined {
  if (PLAIN.test(name)) return name;
  return name !== '' && isWritable(name) ? escapeName(name) : undefined;
}

/** A line break ends the line, and a backslash at the end would escape the separator that follows. */
function isWritable(name: string): boolean {
  return !/[\n\r]|\\$/.test(name);
}

function show(name: string): string {
  return JSON.stringify(name.slice(0, 80));
}
