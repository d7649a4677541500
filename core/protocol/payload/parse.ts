import { LatticeError } from '../../base/errors/index.ts';
import { assertPayloadSize } from '../reading.ts';
import { LooseJson } from './loose-json.ts';
import { type FieldIssue, PAYLOAD_LIMITS } from './types.ts';
import { parseJsonExactly } from './values.ts';

const utf8 = new TextDecoder('utf-8', { fatal: true });
const UTF8_SEQUENCE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}/g;
const EXCERPT_LENGTH = 40;

/** The payload up to its NUL terminator, trimmed. Throws READING_TOO_LARGE. */
export function payloadText(payload: Uint8Array): string {
  assertPayloadSize(payload);
  const end = payload.indexOf(0);
  return decode(end < 0 ? payload : payload.subarray(0, end)).trim();
}

/**
 * The payload as JSON, or as a string if it is a bare word. Several objects in a row give an array.
 * Ignored text that may have held a number is added to `issues`. Throws READING_TOO_LARGE, READING_NOT_JSON.
 */
export function parsePayload(payload: Uint8Array, issues: FieldIssue[] = [], onRepaired?: () => void): unknown {
  assertPayloadSize(payload);
  const whole = decode(payload);
  try {
    const json = parseJsonExactly(whole);
    if (typeof json === 'object' && json !== null && mayRepeatKey(whole, json)) return parseLoosely(whole, issues);
    // Unwrap JSON that was encoded twice.
    if (typeof json === 'string' && json.startsWith('{"')) {
      onRepaired?.();
      return parseJsonExactly(json);
    }
    // Return a bare 1234E5 or a 20-digit number as text, because it may be a serial number; parseValue decides.
    return typeof json === 'number' && /e|^-?\d{16}/i.test(whole) ? whole.trim() : json;
  } catch {
    onRepaired?.();
    const start = payload.findIndex((byte) => byte > 0x20);
    const end = payload.indexOf(0, start);
    if (end >= 0) noteIgnored(decode(payload.subarray(end)), issues);
    const text = payloadText(payload.subarray(start));
    if (/^[{["]/.test(text)) return parseLoosely(text, issues);
    const isUtf16 = payload[1] === 0 && payload[2] !== 0 && payload[3] === 0;
    if (isUtf16 || payload[0] === 0 || /[^\P{Cc}\s]/u.test(payloadText(payload))) {
      throw new LatticeError('READING_NOT_JSON', 'The payload is not UTF-8 text, or has control characters.');
    }
    return text;
  }
}

/** Whether the text may have a duplicate key, of which JSON.parse keeps only the last value. */
function mayRepeatKey(text: string, json: object): boolean {
  let written = 0;
  for (let at = text.indexOf('":'); at >= 0; at = text.indexOf('":', at + 2)) written++;
  return written > keyCount(json, 1);
}

/** Counts the keys of all nested objects; infinite beyond the depth limit. */
function keyCount(json: object, depth: number): number {
  if (depth > PAYLOAD_LIMITS.depthMax) return Number.POSITIVE_INFINITY;
  const weight = Array.isArray(json) ? 0 : 1;
  let count = 0;
  for (const key in json) {
    const value = (json as Record<string, unknown>)[key];
    count += typeof value === 'object' && value !== null ? weight + keyCount(value, depth + 1) : weight;
  }
  return count;
}

function parseLoosely(text: string, issues: FieldIssue[]): unknown {
  const parser = new LooseJson(text);
  const values = parser.values();
  noteIgnored(parser.rest, issues);
  return values.length === 1 ? values[0] : values;
}

function noteIgnored(text: string, issues: FieldIssue[]): void {
  if (!/\d/.test(text)) return;
  const excerpt = JSON.stringify(text.replaceAll('\0', '').slice(0, EXCERPT_LENGTH));
  issues.push({ field: '(payload)', reason: `has ${excerpt} after its end` });
}

/** Bytes that are invalid in UTF-8 are read as Latin-1, the usual source of a lone degree sign. */
function decode(bytes: Uint8Array): string {
  try {
    return utf8.decode(bytes);
  } catch {
    return Buffer.from(bytes)
      .toString('latin1')
      .replace(UTF8_SEQUENCE, (valid) => Buffer.from(valid, 'latin1').toString());
  }
}
