import { LatticeError } from '../../base/errors/index.ts';
import { parseDuration } from '../../base/time/index.ts';
import { isFieldName } from '../payload/names.ts';
import {
  CHANGE_SPANS_MIN,
  CHANGES_MAX,
  type Condition,
  GROUPS,
  type Group,
  type Query,
  type Source,
  TOTAL_NAMES,
  type TotalName,
} from './query.ts';
import { type Token, tokensOf } from './tokens.ts';

const LAST_MS = 10 * 60_000;
const LAST_MS_MAX = 86_400_000;
const TOP_MAX = 1_000;

const SIMPLE = ['count', 'mean', 'sum', 'min', 'max'] as const;
const FUNCTIONS = ['p95', 'median', 'quantile', ...SIMPLE, 'distinct', 'last', 'changes', 'total'];
const CLAUSES = ['by', 'where', 'last'] as const;

/** The groupings and conditions that each kind of source supports. */
const GROUPS_OF: Record<Source['kind'], { by: readonly Group[]; where: readonly Group[] }> = {
  numbers: { by: ['site', 'gateway', 'metric'], where: ['site', 'gateway', 'metric'] },
  distinct: { by: ['site', 'gateway'], where: ['site', 'gateway'] },
  readings: { by: ['site', 'gateway'], where: ['site', 'gateway'] },
  last: { by: ['device'], where: ['site', 'device'] },
  changes: { by: ['device'], where: ['site', 'gateway', 'device'] },
  total: { by: ['site'], where: ['site'] },
};

/** The grammar is in query.ts. Throws QUERY_INVALID with the position and the expected token. */
export function parseQuery(text: string): Query {
  return new Parser(text).query();
}

class Parser {
  readonly #tokens: readonly Token[];
  #next = 0;

  constructor(text: string) {
    this.#tokens = tokensOf(text);
  }

  query(): Query {
    const top = this.#takeIf('top') ? this.#whole(TOP_MAX) : undefined;
    const source = this.#source();
    const clauses: { by?: Group[]; where?: Condition[]; last?: number } = {};
    while (this.#token.kind !== 'end') {
      const clause = this.#oneOf(
        CLAUSES.filter((name) => clauses[name] === undefined),
        'the end',
      );
      if (clause === 'by') clauses.by = this.#list(',', () => this.#group(GROUPS_OF[source.kind].by));
      else if (clause === 'where')
        clauses.where = this.#list('and', () => this.#condition(GROUPS_OF[source.kind].where));
      else clauses.last = this.#span(source);
    }
    const { by = [], where = [], last } = clauses;
    const hasTime = source.kind !== 'last' && source.kind !== 'total';
    if (source.kind === 'changes' && top !== undefined && top > CHANGES_MAX) {
      throw new LatticeError('QUERY_INVALID', `changes() tracks only the ${CHANGES_MAX} largest changes.`);
    }
    return { source, by, where, lastMs: hasTime ? (last ?? LAST_MS) : undefined, top };
  }

  #source(): Source {
    const name = this.#token;
    const part = /^p(\d{1,2}(?:\.\d+)?|100)$/.exec(name.text)?.[1];
    const aggregate = SIMPLE.find((simple) => simple === name.text);
    if (part === undefined && !FUNCTIONS.includes(name.text)) this.#fail(`a function (${FUNCTIONS.join(', ')})`);
    this.#next++;
    this.#sign('(');
    const source = this.#argument(name.text, part === undefined ? undefined : Number(part) / 100, aggregate);
    this.#sign(')');
    return source;
  }

  #argument(name: string, part: number | undefined, aggregate: (typeof SIMPLE)[number] | undefined): Source {
    if (part !== undefined) return this.#numbers({ kind: 'quantile', part });
    if (aggregate === 'count' && this.#takeIf('readings')) return { kind: 'readings' };
    if (aggregate !== undefined) return this.#numbers({ kind: aggregate });
    switch (name) {
      case 'median':
        return this.#numbers({ kind: 'quantile', part: 0.5 });
      case 'quantile': {
        const metric = this.#metricOrAll();
        this.#sign(',');
        return { kind: 'numbers', metric, aggregate: { kind: 'quantile', part: this.#part() } };
      }
      case 'distinct':
        this.#oneOf(['device']);
        return { kind: 'distinct' };
      case 'total':
        return { kind: 'total', name: this.#oneOf<TotalName>(TOTAL_NAMES) };
      default:
        return { kind: name as 'last' | 'changes', metric: this.#metric() };
    }
  }

  #numbers(aggregate: Extract<Source, { kind: 'numbers' }>['aggregate']): Source {
    return { kind: 'numbers', aggregate, metric: this.#metricOrAll() };
  }

  #metricOrAll(): string | undefined {
    return this.#takeIf('*') ? undefined : this.#metric();
  }

  #metric(): string {
    const { kind, text } = this.#token;
    const name = kind === 'quoted' ? text.slice(1, -1) : text;
    if ((kind !== 'word' && kind !== 'quoted') || !isFieldName(name))
      this.#fail('the name of a metric, such as temperature');
    this.#next++;
    return name;
  }

  #part(): number {
    const part = Number(this.#token.text);
    if (this.#token.kind !== 'number' || part > 1) this.#fail('a quantile from 0 to 1, such as 0.95');
    this.#next++;
    return part;
  }

  #group(known: readonly Group[]): Group {
    const { text } = this.#token;
    if ((GROUPS as readonly string[]).includes(text) && !known.includes(text as Group)) {
      const instead = text === 'device' ? '; for single devices use last() or changes(), or query the store' : '';
      this.#fail(`${known.join(' or ')}${instead}`);
    }
    return this.#oneOf(known);
  }

  #condition(known: readonly Group[]): Condition {
    const group = this.#group(known);
    const isEqual = this.#oneOf(['=', '!=']) === '=';
    if (this.#token.kind === 'sign' || this.#token.kind === 'end') this.#fail(`the name of a ${group}`);
    return { group, isEqual, value: this.#take().text.replaceAll('"', '') };
  }

  #span(source: Source): number {
    if (source.kind === 'last' || source.kind === 'total') {
      this.#next--;
      this.#fail(`the end: ${source.kind}() takes no time range`);
    }
    const spans = CHANGE_SPANS_MIN.map((minutes) => `${minutes}m`);
    const ms = parseDuration(this.#token.text);
    if (source.kind === 'changes') {
      if (!CHANGE_SPANS_MIN.some((minutes) => minutes * 60_000 === ms)) this.#fail(`one of ${spans.join(', ')}`);
    } else if (!(ms > 0 && ms <= LAST_MS_MAX)) {
      this.#fail('a duration of at most a day, such as 30s, 10m or 24h; query the store for older data');
    }
    this.#next++;
    return ms;
  }

  #whole(max: number): number {
    const value = Number(this.#token.text);
    if (!Number.isInteger(value) || value < 1 || value > max) this.#fail(`a whole number from 1 to ${max}`);
    this.#next++;
    return value;
  }

  #list<T>(between: string, item: () => T): T[] {
    const items = [item()];
    while (this.#takeIf(between)) items.push(item());
    return items;
  }

  #sign(sign: string): void {
    this.#oneOf([sign]);
  }

  #oneOf<T extends string>(texts: readonly T[], ...orElse: string[]): T {
    const found = texts.find((text) => text === this.#token.text);
    if (found === undefined) this.#fail([...texts.map((text) => `"${text}"`), ...orElse].join(' or '));
    this.#next++;
    return found;
  }

  #takeIf(text: string): boolean {
    const isThere = this.#token.text === text;
    if (isThere) this.#next++;
    return isThere;
  }

  #take(): Token {
    const token = this.#token;
    this.#next++;
    return token;
  }

  get #token(): Token {
    return this.#tokens[this.#next] as Token;
  }

  #fail(expected: string): never {
    const { kind, text, at } = this.#token;
    const found = kind === 'end' ? 'the query ends' : `there is "${text}"`;
    throw new LatticeError('QUERY_INVALID', `At character ${at} ${found}; expected: ${expected}.`);
  }
}
