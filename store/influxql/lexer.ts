import { RE2JS } from 're2js';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { durationAt } from './duration.ts';
import { REGEX_SIZE_MAX, regexSize } from './limits.ts';

export type Token = { start: number; text: string } & (
  | { type: 'end' }
  /** An unquoted name; `word` is uppercased for comparison with keywords. */
  | { type: 'word'; word: string }
  | { type: 'name'; value: string }
  | { type: 'string'; value: string }
  | { type: 'number'; value: number }
  | { type: 'integer'; value: bigint }
  | { type: 'duration'; ns: bigint }
  | { type: 'symbol' }
);

const BLANK = /(?:\s+|--[^\n]*|\/\*[\s\S]*?\*\/)*/y;
const WORD = /[A-Za-z_][A-Za-z0-9_]*/y;
const NUMBER = /\d+\.\d*|\.\d+|\d+/y;
const SYMBOL = /=~|!~|!=|<>|<=|>=|::|[-+*/%&|^=<>(),;.:]/y;
const WHOLE_MAX = 2n ** 63n - 1n;

/** Tokenizes on demand, since only the parser knows whether `/` starts a regular expression. */
export class Lexer {
  readonly #text: string;
  readonly #regexes = new Map<string, RE2JS>();
  #at = 0;
  #regexSize = 0;
  #peeked: Token | undefined;

  constructor(text: string) {
    this.#text = text;
  }

  peek(): Token {
    this.#peeked ??= this.#scan();
    return this.#peeked;
  }

  next(): Token {
    const token = this.peek();
    this.#peeked = undefined;
    return token;
  }

  /** A regular expression, if one starts here. Throws QUERY_SYNTAX. */
  regex(): RE2JS | undefined {
    const { type, start, text } = this.peek();
    if (type !== 'symbol' || text !== '/') return undefined;
    let end = start + 1;
    while (end < this.#text.length && this.#text[end] !== '/') end += this.#text[end] === '\\' ? 2 : 1;
    if (end >= this.#text.length) throw this.fault('found EOF, expected regex', start);
    const source = this.#text.slice(start + 1, end).replaceAll('\\/', '/');
    this.#at = end + 1;
    this.#peeked = undefined;
    return this.#compile(source, start);
  }

  fault(message: string, at: number): LatticeError {
    return new LatticeError('QUERY_SYNTAX', `error parsing query: ${message} at ${this.placeOf(at)}`);
  }

  placeOf(at: number): string {
    const before = this.#text.slice(0, at);
    return `line ${before.split('\n').length}, char ${at - before.lastIndexOf('\n')}`;
  }

  #compile(source: string, start: number): RE2JS {
    this.#regexSize += source.length > REGEX_SIZE_MAX ? source.length : regexSize(source);
    if (this.#regexSize > REGEX_SIZE_MAX) {
      throw this.fault(
        `regular expressions exceed ${REGEX_SIZE_MAX} characters, counting repetitions and operators`,
        start,
      );
    }
    try {
      return this.#regexes.getOrInsertComputed(source, () => RE2JS.compile(source));
    } catch (error) {
      // influxd reports the position of the preceding character.
      throw this.fault(messageOf(error), start - 1);
    }
  }

  #scan(): Token {
    this.#match(BLANK);
    const start = this.#at;
    const char = this.#text[start];
    if (char === undefined) return { type: 'end', start: start + 1, text: 'EOF' };
    if (char === '"' || char === "'") return this.#quoted(char, start);
    const word = this.#match(WORD);
    if (word !== undefined) return { type: 'word', word: word.toUpperCase(), start, text: word };
    const duration = durationAt(this.#text, start);
    if (duration !== undefined) {
      this.#at = duration.end;
      return { type: 'duration', ns: duration.ns, start, text: this.#text.slice(start, duration.end) };
    }
    const number = this.#match(NUMBER);
    if (number !== undefined) {
      const isWhole = /^\d+$/.test(number) && BigInt(number) <= WHOLE_MAX;
      if (isWhole) return { type: 'integer', value: BigInt(number), start, text: number };
      return { type: 'number', value: Number(number), start, text: number };
    }
    const symbol = this.#match(SYMBOL);
    if (symbol === undefined) throw this.fault(`found ${char}, expected identifier, string, number, bool`, start);
    return { type: 'symbol', start, text: symbol };
  }

  #quoted(quote: string, start: number): Token {
    let value = '';
    let at = start + 1;
    for (; at < this.#text.length && this.#text[at] !== quote; at++) {
      const char = this.#text[at] as string;
      if (char === '\n') break;
      if (char !== '\\') {
        value += char;
        continue;
      }
      const escaped = this.#text[++at];
      if (escaped === 'n') value += '\n';
      else if (escaped === '\\' || escaped === '"' || escaped === "'") value += escaped;
      else throw this.fault(`found \\${escaped ?? ''}, expected identifier, string, number, bool`, at - 1);
    }
    if (this.#text[at] !== quote) throw this.fault(`found ${value}, expected ${quote}`, start);
    this.#at = at + 1;
    return { type: quote === '"' ? 'name' : 'string', value, start, text: value };
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#text);
    if (match === null) return undefined;
    this.#at = pattern.lastIndex;
    return match[0];
  }
}
