import { LatticeError } from '../../base/errors/index.ts';
import { PAYLOAD_LIMITS } from './types.ts';
import { DECIMAL, isUnsafeInteger, parseValue } from './values.ts';

const SPACE = /[\s\p{Cc}]*/uy;
const QUOTED = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy;
const BARE_KEY = /[^:,{}[\]"']+/y;
const BARE_VALUE = /[^,{}[\]"']*/y;
const ESCAPES: Record<string, string> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };

/**
 * JSON as `sprintf` and Python's `str` write it: with unquoted words, single quotes, padded numbers, missing values and
 * trailing commas. Truncated input is an error, because its last number may be truncated too.
 */
export class LooseJson {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  get rest(): string {
    return this.#text.slice(this.#at);
  }

  /** Reads one value and any objects that follow it. Throws READING_NOT_JSON, READING_TOO_LARGE. */
  values(): unknown[] {
    const values = [this.#value(0)];
    for (this.#skip(','); this.#peek() === '{'; this.#skip(',')) values.push(this.#value(0));
    return values;
  }

  #value(depth: number): unknown {
    if (depth > PAYLOAD_LIMITS.depthMax) {
      throw new LatticeError('READING_TOO_LARGE', `The payload is nested over ${PAYLOAD_LIMITS.depthMax} levels deep.`);
    }
    if (this.#skip('[')) return this.#list(']', () => this.#value(depth + 1));
    if (this.#skip('{'))
      return objectOf(this.#list<[string, unknown]>('}', () => [this.#key(), this.#value(depth + 1)]));
    const quoted = this.#quoted();
    if (quoted !== undefined) return quoted;
    const word = (this.#match(BARE_VALUE) ?? '').replace(/\p{Cc}/gu, ' ').trim();
    return DECIMAL.test(word) && !isUnsafeInteger(word) ? Number(word) : parseValue(word);
  }

  #list<T>(close: string, item: () => T): T[] {
    const items: T[] = [];
    while (!this.#skip(close)) {
      items.push(item());
      if (!this.#skip(',') && this.#peek() !== close) this.#fail(`"," or "${close}"`);
    }
    return items;
  }

  #key(): string {
    const key = this.#quoted() ?? this.#match(BARE_KEY)?.trim() ?? this.#fail('a key');
    return this.#skip(':') ? key : this.#fail('":"');
  }

  #quoted(): string | undefined {
    return this.#match(QUOTED)
      ?.slice(1, -1)
      .replace(/\\(?:u([\dA-Fa-f]{4})|([bfnrt"'/\\]))/g, (_, hex: string | undefined, character: string) =>
        hex === undefined ? (ESCAPES[character] ?? character) : String.fromCharCode(Number.parseInt(hex, 16)),
      );
  }

  #peek(): string | undefined {
    this.#match(SPACE);
    return this.#text[this.#at];
  }

  #skip(character: string): boolean {
    if (this.#peek() !== character) return false;
    this.#at++;
    return true;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #fail(expected: string): never {
    const hint = this.#at < this.#text.length ? '' : '; the payload is truncated';
    throw new LatticeError('READING_NOT_JSON', `Invalid JSON: expected ${expected} at position ${this.#at}${hint}.`);
  }
}

/**
 * Builds an object. A repeated key's last value keeps the name, as with JSON.parse; earlier, different values get `~2`, `~3` and
 * so on.
 */
export function objectOf(entries: [string, unknown][]): Record<string, unknown> {
  const members = new Map(entries);
  let copy = 2;
  for (const [key, value] of entries) {
    if (members.get(key) === value) continue;
    while (members.has(`${key}~${copy}`)) copy++;
    members.set(`${key}~${copy}`, value);
  }
  return Object.fromEntries(members);
}
