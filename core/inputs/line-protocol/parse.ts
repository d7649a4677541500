import { isUtf8 } from 'node:buffer';
import { unescapeFieldName, unquoteString } from '../../clients/store-client/index.ts';
import { isDigit, parseFloat64, parseInt64, parseTimestamp } from './numbers.ts';
import { parseSeriesKey } from './series-key.ts';
import type { FieldType, FieldValue } from './types.ts';
import { INVALID_UTF8, printableLine } from './utf8.ts';

/** Reused for every line of a body, so a sink must copy what it keeps. */
export interface ParsedLine {
  /** Set by the caller to accept InfluxDB 2's unsigned integers, such as `5u`. */
  readonly readsUnsigned?: true;
  /** The raw measurement and tags. Not validated here, since most lines repeat a known key. */
  key: string;
  names: string[];
  types: FieldType[];
  values: FieldValue[];
  /** The timestamp, in the request's precision. */
  stamp: bigint | undefined;
}

export interface LineSink {
  /** Returns influxd's error message if the key is invalid. */
  line(line: ParsedLine): string | undefined;
  malformed(message: string): void;
  /** Whether a line that is not UTF-8 is malformed. Otherwise invalid bytes become U+FFFD, which can make two names equal. */
  readonly checksUtf8?: boolean;
}

const TAB = 0x09;
const NEWLINE = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;
const QUOTE = 0x22;
const HASH = 0x23;
const COMMA = 0x2c;
const EQUALS = 0x3d;
const BACKSLASH = 0x5c;
const LOWER_I = 0x69;

/** `-`, `.`, and the N of NaN, which is refused as a number. */
const NUMBER_STARTS: readonly number[] = [0x2d, 0x2e, 0x4e, 0x6e];

const BOOLEANS = new Map<string, boolean>([
  ...['t', 'T', 'true', 'True', 'TRUE'].map((text): [string, boolean] => [text, true]),
  ...['f', 'F', 'false', 'False', 'FALSE'].map((text): [string, boolean] => [text, false]),
]);

/**
 * Parses InfluxDB line protocol; a bad line does not affect the others.
 * https://docs.influxdata.com/influxdb/v1/write_protocols/line_protocol_reference/
 */
export function parseLines(bytes: Buffer, sink: LineSink): void {
  const line = newLine();
  let start = 0;
  while (start < bytes.length) start = parseLineAt(bytes, start, line, sink);
}

export function newLine(): ParsedLine {
  return { key: '', names: [], types: [], values: [], stamp: undefined };
}

/** Parses one line into `line`, and returns the offset of the next. */
export function parseLineAt(bytes: Buffer, start: number, line: ParsedLine, sink: LineSink): number {
  const from = skipBlanks(bytes, start, bytes.length);
  // End a comment line at the next line break, ignoring quotes, so that it cannot swallow the following line.
  const end = bytes[from] === HASH ? plainLineEnd(bytes, from) : lineEnd(bytes, from);
  let to = end;
  if (to > from && bytes[to - 1] === CARRIAGE_RETURN) to--;
  if (from < to && bytes[from] !== HASH) {
    const isInvalid = sink.checksUtf8 === true && !isUtf8(bytes.subarray(from, to));
    const fault = isInvalid ? INVALID_UTF8 : (parseLine(bytes, from, to, line) ?? sink.line(line));
    if (fault !== undefined) sink.malformed(`unable to parse '${printableLine(bytes.subarray(from, to))}': ${fault}`);
  }
  return end + 1;
}

/** A line break does not end the line inside a quoted string field or after a backslash. */
function lineEnd(bytes: Buffer, start: number): number {
  const end = plainLineEnd(bytes, start);
  const isPlain = !bytes.subarray(start, end).includes(QUOTE) && bytes[end - 1] !== BACKSLASH;
  if (isPlain) return end;
  let inFields = false;
  let isQuoted = false;
  let equals = 0;
  let commas = 0;
  for (let at = start; at < bytes.length; at++) {
    const byte = bytes[at];
    if (byte === BACKSLASH && at + 2 < bytes.length) at++;
    else if (byte === SPACE) inFields = true;
    else if (!inFields) {
      if (byte === NEWLINE) return at;
    } else if (!isQuoted && byte === EQUALS) equals++;
    else if (!isQuoted && byte === COMMA) commas++;
    else if (byte === QUOTE && equals > commas) isQuoted = !isQuoted;
    else if (byte === NEWLINE && !isQuoted) return at;
  }
  return bytes.length;
}

function plainLineEnd(bytes: Buffer, start: number): number {
  const found = bytes.indexOf(NEWLINE, start);
  return found < 0 ? bytes.length : found;
}

/** Returns the error message, if any. An error in the key takes precedence, as in influxd. */
function parseLine(bytes: Buffer, start: number, end: number, line: ParsedLine): string | undefined {
  const fault = parseParts(bytes, start, end, line);
  if (fault === undefined) return undefined;
  const key = parseSeriesKey(line.key);
  return typeof key === 'string' ? key : fault;
}

function parseParts(bytes: Buffer, start: number, end: number, line: ParsedLine): string | undefined {
  const keyEnd = unescaped(bytes, SPACE, start, end);
  line.key = bytes.toString('utf8', start, keyEnd);
  if (bytes[start] === COMMA) return 'missing measurement';
  const fieldsStart = skipBlanks(bytes, keyEnd, end);
  if (fieldsStart === end) {
    const key = parseSeriesKey(line.key);
    if (typeof key === 'string') return key;
    return keyEnd === end ? 'missing fields' : 'invalid field format';
  }
  line.names.length = 0;
  line.types.length = 0;
  line.values.length = 0;
  let at = fieldsStart;
  for (;;) {
    const next = parseField(bytes, at, end, line);
    if (typeof next === 'string') return next;
    at = next;
    if (at === end || bytes[at] === SPACE) break;
    at++;
  }
  return parseTail(bytes, skipBlanks(bytes, at, end), end, line);
}

/** Parses `name=value`, and returns its end offset or an error message. */
function parseField(bytes: Buffer, start: number, end: number, line: ParsedLine): number | string {
  const nameEnd = fieldNameEnd(bytes, start, end);
  if (nameEnd === start) return bytes[start] === EQUALS ? 'missing field key' : 'invalid field format';
  if (bytes[nameEnd] !== EQUALS) return 'invalid field format';
  const valueStart = nameEnd + 1;
  if (valueStart >= end || bytes[valueStart] === COMMA || bytes[valueStart] === SPACE) return 'missing field value';
  line.names.push(unescapeFieldName(bytes.toString('utf8', start, nameEnd)));
  if (bytes[valueStart] === QUOTE) return parseString(bytes, valueStart, end, line);
  let valueEnd = valueStart;
  while (valueEnd < end && bytes[valueEnd] !== COMMA && bytes[valueEnd] !== SPACE) valueEnd++;
  const fault = parseScalar(bytes, valueStart, valueEnd, line);
  return fault ?? valueEnd;
}

function fieldNameEnd(bytes: Buffer, start: number, end: number): number {
  let at = start;
  for (; at < end; at++) {
    const byte = bytes[at];
    if (byte === BACKSLASH) at++;
    else if (byte === EQUALS || byte === COMMA || byte === SPACE) break;
  }
  return Math.min(at, end);
}

function parseString(bytes: Buffer, start: number, end: number, line: ParsedLine): number | string {
  let at = start + 1;
  while (at < end && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  if (at >= end) return 'unbalanced quotes';
  const after = at + 1;
  if (after < end && bytes[after] !== COMMA && bytes[after] !== SPACE) return 'invalid boolean';
  line.types.push('string');
  line.values.push(unquoteString(bytes.toString('utf8', start + 1, at)));
  return after;
}

function parseScalar(bytes: Buffer, start: number, end: number, line: ParsedLine): string | undefined {
  const first = bytes[start] as number;
  const looksNumeric = isDigit(first) || NUMBER_STARTS.includes(first);
  if (!looksNumeric) {
    const boolean = BOOLEANS.get(bytes.toString('latin1', start, end));
    if (boolean === undefined) return 'invalid boolean';
    line.types.push('boolean');
    line.values.push(boolean);
    return undefined;
  }
  const unsigned = line.readsUnsigned && /^(\d{1,20})u$/.exec(bytes.toString('latin1', start, end))?.[1];
  if (unsigned || bytes[end - 1] === LOWER_I) {
    const integer = unsigned ? BigInt(unsigned) : parseInt64(bytes, start, end - 1);
    if (integer === 'syntax') return 'invalid number';
    if (integer === 'range') {
      const text = bytes.toString('latin1', start, end - 1);
      return `unable to parse integer ${text}: strconv.ParseInt: parsing "${text}": value out of range`;
    }
    line.types.push('integer');
    line.values.push(integer);
    return undefined;
  }
  const float = parseFloat64(bytes, start, end);
  if (float === 'syntax') return 'invalid number';
  if (float === 'value') return 'invalid float';
  line.types.push('float');
  line.values.push(float);
  return undefined;
}

function parseTail(bytes: Buffer, start: number, end: number, line: ParsedLine): string | undefined {
  line.stamp = undefined;
  if (start === end) return undefined;
  const stampEnd = unescaped(bytes, SPACE, start, end);
  const stamp = parseTimestamp(bytes, start, stampEnd);
  if (stamp === 'syntax') return 'bad timestamp';
  // Only spaces may follow a timestamp; tabs are not allowed here.
  for (let at = stampEnd; at < end; at++) if (bytes[at] !== SPACE) return 'point is invalid';
  if (stamp === 'range') {
    return `strconv.ParseInt: parsing "${bytes.toString('latin1', start, stampEnd)}": value out of range`;
  }
  line.stamp = stamp;
  return undefined;
}

/** Finds the next `wanted` not preceded by a backslash. Like influxd, it ignores whether that backslash is itself escaped. */
function unescaped(bytes: Buffer, wanted: number, start: number, end: number): number {
  let at = start;
  while (at < end && (bytes[at] !== wanted || bytes[at - 1] === BACKSLASH)) at++;
  return at;
}

function skipBlanks(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && (bytes[at] === SPACE || bytes[at] === TAB || bytes[at] === 0)) at++;
  return at;
}
