import { LatticeError } from '../../core/base/errors/index.ts';
import type { CardinalityStatement, KeyMatch, MeasurementSource, Statement } from './ast.ts';
import { type Cursor, unsupported } from './cursor.ts';
import { parseGroupBy, parseSources, parseWhere } from './parse-select.ts';

const UNSUPPORTED = ['CONTINUOUS', 'DIAGNOSTICS', 'SHARD', 'SHARDS', 'STATS', 'SUBSCRIPTIONS'];

const KINDS = [
  ...['DATABASES', 'FIELD', 'GRANTS', 'MEASUREMENT', 'MEASUREMENTS', 'QUERIES', 'RETENTION', 'SERIES', 'TAG', 'USERS'],
];

export function parseShow(cursor: Cursor): Statement {
  const refused = cursor.takeWord(...UNSUPPORTED);
  if (refused !== undefined) unsupported(`SHOW ${refused}`);
  switch (cursor.expectWord(...KINDS)) {
    case 'QUERIES':
      return { type: 'showQueries' };
    case 'USERS':
      return { type: 'showUsers' };
    case 'GRANTS':
      cursor.expectWord('FOR');
      return { type: 'showGrants', username: cursor.expectName() };
    case 'DATABASES':
      return { type: 'showDatabases' };
    case 'MEASUREMENTS':
      return { type: 'showMeasurements', ...parseShowMeasurements(cursor) };
    case 'RETENTION':
      cursor.expectWord('POLICIES');
      return { type: 'showPolicies', ...parseOn(cursor) };
    case 'FIELD':
      if (cursor.expectWord('KEY', 'KEYS') === 'KEY') return parseCardinality(cursor, 'FIELD KEY');
      return { type: 'showFieldKeys', ...parseOn(cursor), sources: parseFrom(cursor), rows: parsePage(cursor) };
    case 'SERIES':
      return isCardinality(cursor) ? parseCardinality(cursor, 'SERIES') : { type: 'showSeries', ...parseBase(cursor) };
    case 'TAG':
      return parseShowTag(cursor);
    default:
      return parseCardinality(cursor, 'MEASUREMENT');
  }
}

function parseShowTag(cursor: Cursor): Statement {
  if (cursor.expectWord('KEYS', 'KEY', 'VALUES') !== 'VALUES') {
    return isCardinality(cursor) ? parseCardinality(cursor, 'TAG KEY') : { type: 'showTagKeys', ...parseBase(cursor) };
  }
  if (isCardinality(cursor)) return parseCardinality(cursor, 'TAG VALUES');
  const on = parseOn(cursor);
  const sources = parseFrom(cursor);
  const key = parseKeyMatch(cursor);
  return { type: 'showTagValues', ...on, sources, key, ...parseRest(cursor) };
}

function isCardinality(cursor: Cursor): boolean {
  const token = cursor.peek();
  return token.type === 'word' && (token.word === 'EXACT' || token.word === 'CARDINALITY');
}

function parseCardinality(cursor: Cursor, of: CardinalityStatement['of']): CardinalityStatement {
  const isExact = cursor.takeWord('EXACT') !== undefined;
  cursor.expectWord('CARDINALITY');
  const on = parseOn(cursor);
  const sources = parseFrom(cursor);
  const key = of === 'TAG VALUES' ? { key: parseKeyMatch(cursor) } : {};
  const where = parseWhere(cursor);
  const groupBy = parseGroupBy(cursor);
  const rows = cursor.page('LIMIT', 'OFFSET');
  return { type: 'showCardinality', of, isExact, ...on, sources, ...key, ...(where && { where }), groupBy, rows };
}

type Base = Omit<Extract<Statement, { type: 'showTagKeys' }>, 'type'>;

function parseBase(cursor: Cursor): Base {
  return { ...parseOn(cursor), sources: parseFrom(cursor), ...parseRest(cursor) };
}

function parseShowMeasurements(cursor: Cursor): Base {
  const on = parseOn(cursor);
  let sources: MeasurementSource[] = [];
  if (cursor.takeWord('WITH') !== undefined) {
    cursor.expectWord('MEASUREMENT');
    const op = cursor.takeSymbol('=', '=~') ?? cursor.fail('=', '=~');
    const match = op === '=' ? cursor.expectName() : (cursor.regex() ?? cursor.fail('regex'));
    sources = [{ type: 'measurement', match }];
  }
  return { ...on, sources, ...parseRest(cursor) };
}

function parseOn(cursor: Cursor): { database?: string } {
  return cursor.takeWord('ON') === undefined ? {} : { database: cursor.expectName() };
}

function parseFrom(cursor: Cursor): MeasurementSource[] {
  return cursor.takeWord('FROM') === undefined ? [] : parseSources(cursor);
}

function parseRest(cursor: Cursor): Pick<Base, 'where' | 'rows'> {
  const where = parseWhere(cursor);
  return { ...(where === undefined ? {} : { where }), rows: parsePage(cursor) };
}

function parsePage(cursor: Cursor): Base['rows'] {
  if (cursor.takeWord('ORDER') !== undefined) {
    cursor.expectWord('BY');
    if (cursor.expectName() !== 'time') {
      throw new LatticeError('QUERY_SYNTAX', 'error parsing query: only ORDER BY time supported at this time');
    }
    cursor.takeWord('ASC');
  }
  return cursor.page('LIMIT', 'OFFSET');
}

function parseKeyMatch(cursor: Cursor): KeyMatch {
  cursor.expectWord('WITH');
  cursor.expectWord('KEY');
  if (cursor.takeWord('IN') !== undefined) {
    cursor.expectSymbol('(');
    const names: string[] = [];
    do names.push(cursor.expectName());
    while (cursor.takeSymbol(',') !== undefined);
    cursor.expectSymbol(')');
    return { names, isNegated: false };
  }
  const op = cursor.takeSymbol('=', '!=', '<>', '=~', '!~') ?? cursor.fail('IN', '=', '!=', '=~', '!~');
  const isNegated = op !== '=' && op !== '=~';
  if (op === '=~' || op === '!~') return { regex: cursor.regex() ?? cursor.fail('regex'), isNegated };
  return { names: [cursor.expectName()], isNegated };
}
