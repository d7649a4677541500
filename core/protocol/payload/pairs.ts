import { unescape as percentDecode } from 'node:querystring';
import { objectOf } from './loose-json.ts';
import { parseValue } from './values.ts';

const KEY = String.raw`[\p{L}_][^=:,;&\n"']{0,99}`;
const WORD = String.raw`[\p{L}_][^=:,;&\s"']{0,99}`;

/**
 * Returns the pair syntaxes, which are tried in order until one fits the whole text. A separator counts only before a key, so a
 * decimal comma or a unit stays with its value. A key may have spaces unless spaces separate the pairs.
 */
function syntaxesOf(sign: string): { separator: RegExp; pair: RegExp }[] {
  return [
    [`[,;&\\n](?= ?${KEY}${sign})`, KEY],
    [`[,;&\\s](?=${WORD} ?${sign})`, WORD],
  ].map(([separator, key]) => ({
    separator: new RegExp(separator as string, 'u'),
    pair: new RegExp(`^(${key}) ?${sign}([^${sign}]*)$`, 'u'),
  }));
}

const SYNTAXES = { '=': syntaxesOf('='), ':': syntaxesOf(':') };
const FORM = /^[^\s=&]+=[^\s=&]*(?:&[^\s=&]+=[^\s=&]*)*&?$/;
/** In URL-encoded forms a plus is a space, except in a UTC offset or exponent that the firmware left unencoded. */
const ENCODED_SPACE = /(?<!\de|:\d\d(?:\.\d{1,9})?)\+/gi;

/**
 * Reads `t=21.5 h=48`, `t=21.5;h=48`, a URL-encoded form, or Arduino's plotter format `t:21.5,h:48`. Undefined for other text,
 * such as a log line.
 */
export function parsePairs(text: string): Record<string, unknown> | undefined {
  const entries = splitPairs(text)?.map(([key = '', value = '']): [string, unknown] => [key.trim(), valueFrom(value)]);
  if (entries === undefined || !entries.some(([, value]) => isMeasured(value))) return undefined;
  return text.includes('=') || entries.every(([, value]) => isMeasured(value)) ? objectOf(entries) : undefined;
}

function formPairs(text: string): string[][] {
  return text
    .split('&')
    .filter(Boolean)
    .map((pair) => pair.split('=').map((part) => percentDecode(part.replace(ENCODED_SPACE, ' '))));
}

/** The unparsed keys and values. */
export function splitPairs(text: string): string[][] | undefined {
  if (FORM.test(text) && !/[,;]\p{L}[^=&]{0,99}=/u.test(text)) return formPairs(text);
  for (const { separator, pair } of SYNTAXES[text.includes('=') ? '=' : ':']) {
    const pairs = text.split(separator).map((part) => pair.exec(part.trim())?.slice(1));
    if (pairs.every((each) => each !== undefined)) return pairs;
  }
  return undefined;
}

function valueFrom(raw: string): unknown {
  const text = raw.trim().replace(/[,;&]$/, '');
  const quoted = /^(["'])(.*)\1$/s.exec(text)?.[2];
  const value = parseValue(text);
  return quoted ?? (typeof value === 'number' || value === null ? value : text);
}

/** Whether the value is a number, with or without a unit, or a boolean such as on/off. */
function isMeasured(value: unknown): boolean {
  return (
    typeof value === 'number' ||
    typeof parseValue(value) === 'boolean' ||
    /^[+-]?\d[\d.,]* ?\D{0,6}$/.test(String(value))
  );
}
