import type { Random } from '../../../core/base/random/index.ts';
import { END_S, START_S } from './points.ts';

/** Generates seeded, mostly valid SELECT statements over the points of points.ts. */
export function generateStatements(random: Random, count: number): string[] {
  const writer = new StatementWriter(random);
  return Array.from({ length: count }, () => writer.statement());
}

const AGGREGATES = ['count', 'sum', 'mean', 'median', 'mode', 'spread', 'stddev', 'min', 'max', 'first', 'last'];
const SELECTORS = ['min', 'max', 'first', 'last'];
const TRANSFORMS = [
  ...['derivative', 'non_negative_derivative', 'difference', 'non_negative_difference', 'cumulative_sum', 'elapsed'],
];
const MATH = ['abs', 'floor', 'ceil', 'round', 'sqrt', 'sin', 'cos', 'tan', 'atan'];
/** These functions are not applied to integer fields, because influxd cannot return an infinity. */
const LOGARITHMS = ['exp', 'ln', 'log2', 'log10'];

class StatementWriter {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  statement(): string {
    return this.#chance(0.2) ? this.#overSubquery() : this.#overMeasurements();
  }

  #pick<T>(options: readonly T[]): T {
    return options[this.#random.below(options.length)] as T;
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  #overMeasurements(): string {
    const source = this.#chance(0.75) ? 'cpu' : this.#pick(['mem', 'cpu, mem', '/cpu|mem/', 'autogen.cpu', '/^c/']);
    const isWindowed = this.#chance(0.5);
    const fields = isWindowed ? this.#windowFields() : this.#fields();
    const hasCalls = fields.includes('(');
    const groupBy = this.#groupBy(isWindowed);
    const fill = isWindowed || (hasCalls && this.#chance(0.1)) ? this.#fill() : '';
    return this.#join(`SELECT ${fields} FROM ${source}`, this.#where(isWindowed), groupBy, fill, this.#tail());
  }

  #overSubquery(): string {
    const isWindowed = this.#chance(0.6);
    const time = this.#timeRange();
    // Like Grafana, put the time range in the subquery when only the subquery has windows.
    const isInside = !isWindowed && this.#chance(0.9);
    const { text, tags } = this.#subquery(isInside || this.#chance(0.5) ? `WHERE ${time}` : '', 1, true);
    const field = this.#pick(['x', 'x', 'y']);
    const call = (): string =>
      `${this.#pick(['mean', 'max', 'min', 'sum', 'count', 'first', 'last', 'spread', 'median'])}(${field})`;
    const raw = isWindowed ? undefined : this.#pick(['x', '*', 'x + 1', 'x, y', 'difference(x)', 'cumulative_sum(x)']);
    const fields =
      raw !== undefined && this.#chance(0.4) ? raw : this.#pick([call(), `${call()}, ${call()}`, `${call()} * 2`]);
    const conditions = isInside ? [] : [time];
    if (this.#chance(0.2)) conditions.push(this.#pick([`x > ${this.#random.below(60)}`, `host = 'a'`, 'x < y']));
    const groupBy = [
      isWindowed ? `time(${this.#pick(['2m', '5m'])})` : '',
      tags.includes('host') && this.#chance(0.4) ? 'host' : '',
      tags !== '' && this.#chance(0.1) ? '*' : '',
    ].filter((part) => part !== '');
    return this.#join(
      `SELECT ${fields} FROM (${text})`,
      conditions.length === 0 ? '' : `WHERE ${conditions.join(' AND ')}`,
      groupBy.length === 0 ? '' : `GROUP BY ${groupBy.join(', ')}`,
      isWindowed ? this.#fill() : '',
      this.#chance(0.2) ? 'ORDER BY time DESC' : '',
      this.#chance(0.2) ? `LIMIT ${1 + this.#random.below(9)}` : '',
    );
  }

  /** A subquery with column x and usually y, and the tags that it groups by. */
  #subquery(where: string, depth: number, mayFill: boolean): { text: string; tags: string } {
    const interval = this.#chance(0.5) ? `time(${this.#pick(['30s', '1m', '2m'])})` : '';
    const tags = this.#pick(['', 'host', 'region', 'host, region']);
    const groupBy = [interval, tags].filter((part) => part !== '').join(', ');
    const by = groupBy === '' ? '' : `GROUP BY ${groupBy}`;
    if (depth > 0 && this.#chance(0.2)) {
      const inner = this.#subquery(where, depth - 1, mayFill && tags === '');
      return {
        text: this.#join(
          `SELECT ${this.#pick(['max(x) AS x', 'sum(x) AS x, count(x) AS y'])} FROM (${inner.text})`,
          where,
          by,
        ),
        tags,
      };
    }
    const fields = this.#pick([
      ...['mean(usage) AS x, max(n) AS y', 'sum(n) AS x, count(usage) AS y', 'max(usage) AS x', 'last(n) AS x'],
      ...['mean(n) / 2 AS x', 'first(usage) AS x, first(n) AS y'],
      ...(interval === ''
        ? ['usage AS x, n AS y', 'usage * 2 AS x, n', 'n AS x, host', 'n / 4 AS x', 'difference(n) AS x']
        : []),
    ]);
    // Use fill() only without tag groups: over several groups it deliberately differs from influxd; see exceptions.ts.
    const fill = mayFill && interval !== '' && tags === '' ? this.#fill() : '';
    return { text: this.#join(`SELECT ${fields} FROM cpu`, where, by, fill), tags };
  }

  #fields(): string {
    switch (this.#random.below(9)) {
      case 0:
        return this.#pick([
          '*',
          'usage',
          'usage, n',
          'n, state, host',
          'usage, up, region',
          '/us|n/',
          '*::field',
          'n::float, usage::integer',
          'time, n AS m',
        ]);
      case 1:
        return this.#pick([
          'usage + n',
          'n / 3',
          'n % 7, usage',
          '(usage - 50) * n',
          'n & 6',
          '-usage',
          'usage / n AS q',
        ]);
      case 2:
        if (this.#chance(0.3)) return `${this.#pick(LOGARITHMS)}(usage)`;
        return `${this.#pick(MATH)}(${this.#pick(['usage', 'n', 'usage / 10'])})`;
      case 3:
        return `${this.#pick(SELECTORS)}(${this.#pick(['usage', 'n'])}), ${this.#pick(['host', 'n', 'usage, region', 'state'])}`;
      case 4:
        return `${this.#transform(this.#pick(['usage', 'n']))}`;
      case 5:
        return this.#pick([
          `top(usage, ${1 + this.#random.below(5)})`,
          `bottom(usage, ${1 + this.#random.below(5)})`,
          `top(usage, host, ${1 + this.#random.below(4)})`,
          `bottom(usage, host, region, 3)`,
          `percentile(usage, ${this.#random.below(101)})`,
          `percentile(usage, ${this.#random.below(101)}), host`,
        ]);
      case 6:
        return this.#pick([
          'distinct(state)',
          'count(distinct(n))',
          'distinct(n)',
          'integral(usage)',
          'integral(usage, 1m)',
        ]);
      case 7:
        if (this.#chance(0.15)) return this.#faulty();
        return this.#pick(['mean(*)', 'count(*)', 'last(*)', 'max(/us|n/)', 'mode(up)', 'first(up)', 'count(state)']);
      default:
        return this.#calls();
    }
  }

  /** Fields that influxd rejects with a reason. */
  #faulty(): string {
    return this.#pick([
      ...['mean(state)', 'mean(usage), usage', 'distinct(n), usage', 'max(usage), min(usage), host', 'top(usage, 0)'],
      ...['percentile(usage)', 'moving_average(usage, 1)', 'derivative(mean(usage))', 'sum(n, 2)', 'nothing(usage)'],
      ...['usage + state', 'abs(state)', 'mean(usage + 1)', 'top(usage, 2), max(usage)', 'count(max(n))', '1 + 2'],
      ...['derivative(usage, 5)', 'integral(usage, 0s)', '* + 1', 'mean(*) + 1', 'time', 'bottom(usage, host)'],
    ]);
  }

  #windowFields(): string {
    if (this.#chance(0.25)) return this.#transform(this.#call());
    if (this.#chance(0.1))
      return this.#pick([`top(usage, 2)`, `distinct(state)`, 'count(distinct(state))', 'percentile(usage, 90)']);
    if (this.#chance(0.1)) return `${this.#pick(SELECTORS)}(usage), host`;
    return this.#calls();
  }

  #calls(): string {
    const calls = Array.from({ length: 1 + this.#random.below(3) }, () => this.#call());
    if (this.#chance(0.2))
      return `${calls[0]} ${this.#pick(['+', '-', '*', '/'])} ${this.#pick([this.#call(), '2', '0.5'])}`;
    return calls.map((call) => (this.#chance(0.1) ? `${call} AS v` : call)).join(', ');
  }

  #call(): string {
    const name = this.#pick(AGGREGATES);
    // Avoid ties in mode(): influxd's choice depends on Go's sort order.
    return `${name}(${name === 'mode' ? 'usage' : this.#pick(['usage', 'usage', 'n'])})`;
  }

  #transform(input: string): string {
    const name = this.#pick([...TRANSFORMS, 'moving_average']);
    if (name === 'moving_average') return `moving_average(${input}, ${2 + this.#random.below(3)})`;
    const takesUnit = name.endsWith('derivative') || name === 'elapsed';
    return `${name}(${input}${takesUnit && this.#chance(0.4) ? `, ${this.#pick(['1s', '10s', '1m'])}` : ''})`;
  }

  #timeRange(): string {
    const from = START_S + this.#random.below(900) - 60;
    const to = from + 120 + this.#random.below(END_S - from);
    return `time ${this.#pick(['>', '>='])} ${from}s AND time ${this.#pick(['<', '<='])} ${to}s`;
  }

  #where(needsTime: boolean): string {
    const parts = needsTime || this.#chance(0.5) ? [this.#timeRange()] : [];
    if (this.#chance(0.4)) parts.push(this.#condition());
    return parts.length === 0 ? '' : `WHERE ${parts.join(' AND ')}`;
  }

  #condition(): string {
    const simple = (): string =>
      this.#pick([
        `host = '${this.#pick(['a', 'b', 'z'])}'`,
        `host != 'a'`,
        `host =~ /${this.#pick(['a|b', '^[b-d]$', '.*', 'z'])}/`,
        `host !~ /a/`,
        `region = ''`,
        `region != 'north'`,
        `usage > ${this.#random.below(100)}`,
        `n <= ${this.#random.below(20)}`,
        `n = ${this.#random.below(10)}`,
        `state = 'on'`,
        `state != 'on'`,
        `state =~ /o/`,
        `up = true`,
        `usage * 2 > n + 40`,
        `nothing = 'x'`,
      ]);
    if (this.#chance(0.7)) return simple();
    return `(${simple()} ${this.#pick(['AND', 'OR'])} ${simple()})`;
  }

  #groupBy(isWindowed: boolean): string {
    const parts: string[] = [];
    if (isWindowed) {
      const offset = this.#chance(0.15) ? `, ${this.#pick(['10s', '-15s'])}` : '';
      parts.push(`time(${this.#pick(['30s', '1m', '5m', '7m'])}${offset})`);
    }
    if (this.#chance(0.45)) parts.push(this.#pick(['host', 'region', 'host, region', '*', '/re/', 'nothing']));
    return parts.length === 0 ? '' : `GROUP BY ${parts.join(', ')}`;
  }

  #fill(): string {
    return this.#chance(0.5) ? '' : `fill(${this.#pick(['null', 'none', 'previous', 'linear', '0', '7.5'])})`;
  }

  #tail(): string {
    const parts: string[] = [];
    if (this.#chance(0.25)) parts.push(`ORDER BY time ${this.#pick(['ASC', 'DESC', 'DESC'])}`);
    // Add an offset only after its limit: per InfluxDB's documentation, an offset alone gives inconsistent results.
    const offset = (word: string): string => (this.#chance(0.3) ? ` ${word} ${this.#random.below(4)}` : '');
    if (this.#chance(0.3)) parts.push(`LIMIT ${5 + this.#random.below(10)}${offset('OFFSET')}`);
    if (this.#chance(0.1)) parts.push(`SLIMIT ${1 + this.#random.below(3)}${offset('SOFFSET')}`);
    if (this.#chance(0.05)) parts.push(`tz('${this.#pick(['Europe/Berlin', 'Asia/Kolkata'])}')`);
    return parts.join(' ');
  }

  #join(...parts: string[]): string {
    return parts.filter((part) => part !== '').join(' ');
  }
}
