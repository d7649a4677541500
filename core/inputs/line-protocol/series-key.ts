import { escapeMeasurement, escapeName, unescapeMeasurement, unescapeName } from '../../clients/store-client/index.ts';

export interface SeriesKey {
  measurement: string;
  /** Sorted by key. */
  tags: Map<string, string>;
}

/**
 * Parses a series key (`cpu,host=a,room=b`), or returns influxd's error message. Quotes have no meaning in a key, and a backslash
 * escapes only a comma, a space or an equals sign.
 */
export function parseSeriesKey(text: string): SeriesKey | string {
  const parts = splitUnescaped(text, ',');
  const measurement = parts[0] as string;
  if (measurement === '') return 'missing measurement';
  const tags: [string, string][] = [];
  for (const part of parts.slice(1)) {
    if (part === '' || part.startsWith('=')) return 'missing tag key';
    const equals = indexOfUnescaped(part, '=', 1);
    if (equals < 0 || equals === part.length - 1) return 'missing tag value';
    const value = part.slice(equals + 1);
    // An unescaped equals sign is allowed only as the value's first character.
    if (indexOfUnescaped(value, '=', 1) >= 0) return 'invalid tag format';
    tags.push([unescapeName(part.slice(0, equals)), unescapeName(value)]);
  }
  tags.sort(([a], [b]) => compareBytes(a, b));
  for (let at = 1; at < tags.length; at++) if (tags[at]?.[0] === tags[at - 1]?.[0]) return 'duplicate tags';
  return { measurement: unescapeMeasurement(measurement), tags: new Map(tags) };
}

export interface CanonicalKey {
  measurement: string;
  /** In formatSeriesKey's format. */
  text: string;
  /** Whether there is a tag named `time`, which is forbidden. */
  hasTime: boolean;
}

/** Returns the canonical key, or influxd's error message. Most keys are already canonical, and skip tag parsing. */
export function canonicalKey(text: string): CanonicalKey | string {
  const measurement = measurementIfCanonical(text);
  if (measurement !== undefined) return { measurement, text, hasTime: text.includes(',time=') };
  const key = parseSeriesKey(text);
  if (typeof key === 'string') return key;
  return { measurement: key.measurement, text: formatSeriesKey(key), hasTime: key.tags.has('time') };
}

/** Undefined if the key has escapes, errors or unsorted tags. */
function measurementIfCanonical(text: string): string | undefined {
  if (text.includes('\\')) return undefined;
  let end = text.indexOf(',');
  const measurement = end < 0 ? text : text.slice(0, end);
  if (measurement === '') return undefined;
  let previous = '';
  while (end >= 0) {
    const start = end + 1;
    const equals = text.indexOf('=', start);
    end = text.indexOf(',', start);
    const next = end < 0 ? text.length : end;
    const again = text.indexOf('=', equals + 1);
    if (equals <= start || equals >= next - 1 || (again >= 0 && again < next)) return undefined;
    const name = text.slice(start, equals);
    if (previous !== '' && compareBytes(previous, name) >= 0) return undefined;
    previous = name;
  }
  return measurement;
}

export function formatSeriesKey(key: SeriesKey): string {
  let text = escapeMeasurement(key.measurement);
  for (const [name, value] of key.tags) text += `,${escapeName(name)}=${escapeName(value)}`;
  return text;
}

/** Go compares strings by their UTF-8 bytes; JavaScript by UTF-16 units, which differs beyond the basic plane. */
export function compareBytes(a: string, b: string): number {
  if (a === b) return 0;
  for (let at = 0; at < a.length && at < b.length; at++) {
    const left = a.charCodeAt(at);
    const right = b.charCodeAt(at);
    if (left === right) continue;
    const isSurrogate = left >= 0xd800 || right >= 0xd800;
    return isSurrogate ? Buffer.compare(Buffer.from(a), Buffer.from(b)) : left - right;
  }
  return a.length - b.length;
}

function splitUnescaped(text: string, separator: string): string[] {
  const parts: string[] = [];
  let start = 0;
  for (;;) {
    const end = indexOfUnescaped(text, separator, start);
    if (end < 0) break;
    parts.push(text.slice(start, end));
    start = end + 1;
  }
  parts.push(text.slice(start));
  return parts;
}

/** As in influxd, a preceding backslash always escapes, even if it is itself escaped. */
function indexOfUnescaped(text: string, wanted: string, start: number): number {
  let at = text.indexOf(wanted, start);
  while (at > 0 && text[at - 1] === '\\') at = text.indexOf(wanted, at + 1);
  return at;
}
