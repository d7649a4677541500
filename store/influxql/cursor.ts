import type { RE2JS } from 're2js';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Page } from './ast.ts';
import { Lexer, type Token } from './lexer.ts';

/** Keywords that must be quoted to be used as identifiers. */
const RESERVED = new Set(
  `ALL ALTER ANY AS ASC BEGIN BY CREATE CONTINUOUS DATABASE DATABASES DEFAULT DELETE DESC DESTINATIONS DIAGNOSTICS
   DISTINCT DROP DURATION END EVERY EXPLAIN FIELD FOR FROM FUTURE GRANT GRANTS GROUP GROUPS IN INF INSERT INTO KEY KEYS KILL
   LIMIT SHOW MEASUREMENT MEASUREMENTS NAME OFFSET ON ORDER PASSWORD PAST POLICY POLICIES PRIVILEGES QUERIES QUERY READ
   REPLICATION RESAMPLE RETENTION REVOKE SELECT SERIES SET SHARD SHARDS SLIMIT SOFFSET STATS SUBSCRIPTION SUBSCRIPTIONS
   TAG TO USER USERS VALUES WHERE WITH WRITE AND OR TRUE FALSE`.split(/\s+/),
);
/** Grafana and users often write `name` unquoted, and influxd accepts it. */
RESERVED.delete('NAME');

export function isReserved(name: string): boolean {
  return RESERVED.has(name.toUpperCase());
}

export class Cursor {
  readonly #lexer: Lexer;

  constructor(text: string) {
    this.#lexer = new Lexer(text);
  }

  peek(): Token {
    return this.#lexer.peek();
  }

  next(): Token {
    return this.#lexer.next();
  }

  regex(): RE2JS | undefined {
    return this.#lexer.regex();
  }

  /** Formats an offset as `line 1, char 8`. */
  placeOf(start: number): string {
    return this.#lexer.placeOf(start);
  }

  takeWord(...words: string[]): string | undefined {
    const token = this.peek();
    if (token.type !== 'word' || !words.includes(token.word)) return undefined;
    this.next();
    return token.word;
  }

  takeSymbol(...symbols: string[]): string | undefined {
    const token = this.peek();
    if (token.type !== 'symbol' || !symbols.includes(token.text)) return undefined;
    this.next();
    return token.text;
  }

  expectWord(...words: string[]): string {
    return this.takeWord(...words) ?? this.fail(...words);
  }

  expectSymbol(symbol: string): void {
    if (this.takeSymbol(symbol) === undefined) this.fail(symbol);
  }

  isName(): boolean {
    const token = this.peek();
    return token.type === 'name' || (token.type === 'word' && !RESERVED.has(token.word));
  }

  expectName(): string {
    if (!this.isName()) this.fail('identifier');
    const token = this.next();
    return token.type === 'name' ? token.value : token.text;
  }

  expectInteger(): number {
    const token = this.peek();
    if (token.type !== 'integer') this.fail('integer');
    this.next();
    return Number(token.value);
  }

  /** Returns 0 for INF. */
  expectDuration(): bigint {
    if (this.takeWord('INF') !== undefined) return 0n;
    const token = this.peek();
    if (token.type === 'integer' && token.value === 0n) {
      this.next();
      return 0n;
    }
    if (token.type !== 'duration') this.fail('duration');
    this.next();
    return token.ns;
  }

  /** Parses `LIMIT n OFFSET m` or `SLIMIT n SOFFSET m`. */
  page(limitWord: string, offsetWord: string): Page {
    const page = { limit: 0, offset: 0 };
    if (this.takeWord(limitWord) !== undefined) page.limit = this.expectInteger();
    if (this.takeWord(offsetWord) !== undefined) page.offset = this.expectInteger();
    return page;
  }

  /** Throws QUERY_SYNTAX at the next token. */
  fail(...expected: string[]): never {
    const token = this.peek();
    const found = token.type === 'word' && isReserved(token.word) ? token.word : token.text;
    throw this.#lexer.fault(`found ${found}, expected ${expected.join(', ')}`, token.start);
  }

  failWith(message: string): never {
    throw new LatticeError('QUERY_SYNTAX', `error parsing query: ${message}`);
  }
}

export function unsupported(word: string): never {
  throw new LatticeError('QUERY_UNSUPPORTED', `${word} is not supported by the embedded store`);
}
