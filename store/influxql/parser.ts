import type { PolicyOptions, Statement } from './ast.ts';
import { Cursor, unsupported } from './cursor.ts';
import { parseSelect, parseSources, parseWhere } from './parse-select.ts';
import { parseShow } from './parse-show.ts';

const UNSUPPORTED = ['EXPLAIN', 'GRANT', 'REVOKE', 'SET'];

/** Parses semicolon-separated statements. Throws QUERY_SYNTAX or QUERY_UNSUPPORTED. */
export function parseQuery(text: string): Statement[] {
  const cursor = new Cursor(text);
  const statements: Statement[] = [];
  for (;;) {
    while (cursor.takeSymbol(';') !== undefined);
    if (cursor.peek().type === 'end') return statements;
    statements.push(parseStatement(cursor));
    if (cursor.peek().type !== 'end' && cursor.peek().text !== ';') cursor.fail(';', 'EOF');
  }
}

function parseStatement(cursor: Cursor): Statement {
  const refused = cursor.takeWord(...UNSUPPORTED);
  if (refused !== undefined) unsupported(refused);
  const word = cursor.takeWord('SELECT', 'DELETE', 'SHOW', 'CREATE', 'DROP', 'ALTER', 'KILL');
  switch (word) {
    case 'SELECT':
      return parseSelect(cursor);
    case 'SHOW':
      return parseShow(cursor);
    case 'CREATE':
      return parseCreate(cursor);
    case 'DELETE':
      return parseRemoval(cursor, 'delete');
    case 'DROP':
      return parseDrop(cursor);
    case 'KILL':
      cursor.expectWord('QUERY');
      return { type: 'killQuery', id: cursor.expectInteger() };
    case 'ALTER': {
      cursor.expectWord('RETENTION');
      return parsePolicy(cursor, 'alterPolicy');
    }
    default:
      return cursor.fail(
        ...['SELECT', 'DELETE', 'SHOW', 'CREATE', 'DROP', 'EXPLAIN', 'GRANT', 'REVOKE', 'ALTER', 'SET', 'KILL'],
      );
  }
}

function parseCreate(cursor: Cursor): Statement {
  const refused = cursor.takeWord('CONTINUOUS', 'USER', 'SUBSCRIPTION');
  if (refused !== undefined) unsupported(`CREATE ${refused}`);
  if (cursor.expectWord('DATABASE', 'RETENTION') === 'RETENTION') return parsePolicy(cursor, 'createPolicy');
  const name = cursor.expectName();
  if (cursor.takeWord('WITH') === undefined) return { type: 'createDatabase', name };
  const policy: PolicyOptions & { name?: string } = parsePolicyOptions(cursor, false);
  if (cursor.takeWord('NAME') !== undefined) policy.name = cursor.expectName();
  return { type: 'createDatabase', name, policy };
}

function parseDrop(cursor: Cursor): Statement {
  const refused = cursor.takeWord('CONTINUOUS', 'USER', 'SUBSCRIPTION', 'SHARD');
  if (refused !== undefined) unsupported(`DROP ${refused}`);
  switch (cursor.expectWord('DATABASE', 'MEASUREMENT', 'RETENTION', 'SERIES')) {
    case 'DATABASE':
      return { type: 'dropDatabase', name: cursor.expectName() };
    case 'MEASUREMENT':
      return { type: 'dropMeasurement', name: cursor.expectName() };
    case 'SERIES':
      return parseRemoval(cursor, 'dropSeries');
    default: {
      cursor.expectWord('POLICY');
      const name = cursor.expectName();
      cursor.expectWord('ON');
      return { type: 'dropPolicy', name, database: cursor.expectName() };
    }
  }
}

/** Parses the rest of DELETE or DROP SERIES; both cover every policy of the request's database. */
function parseRemoval(cursor: Cursor, type: 'delete' | 'dropSeries'): Statement {
  const sources = cursor.takeWord('FROM') === undefined ? [] : parseSources(cursor);
  for (const source of sources) {
    if (source.policy !== undefined) cursor.failWith('retention policy not supported at line 1, char 1');
    if (source.database !== undefined) cursor.failWith('database not supported at line 1, char 1');
  }
  const where = parseWhere(cursor);
  if (sources.length === 0 && where === undefined) cursor.fail('FROM', 'WHERE');
  return { type, sources, ...(where === undefined ? {} : { where }) };
}

function parsePolicy(cursor: Cursor, type: 'createPolicy' | 'alterPolicy'): Statement {
  cursor.expectWord('POLICY');
  const name = cursor.expectName();
  cursor.expectWord('ON');
  const database = cursor.expectName();
  return { type, name, database, ...parsePolicyOptions(cursor, type === 'createPolicy') };
}

/** REPLICATION and SHARD DURATION are accepted and ignored. */
function parsePolicyOptions(cursor: Cursor, needsDuration: boolean): PolicyOptions {
  const options: PolicyOptions = {};
  for (;;) {
    const word = cursor.takeWord('DURATION', 'REPLICATION', 'SHARD', 'DEFAULT');
    if (word === 'DURATION') options.durationNs = cursor.expectDuration();
    else if (word === 'REPLICATION') cursor.expectInteger();
    else if (word === 'SHARD') {
      cursor.expectWord('DURATION');
      cursor.expectDuration();
    } else if (word === 'DEFAULT') options.isDefault = true;
    else if (needsDuration && options.durationNs === undefined) cursor.fail('DURATION');
    else return options;
  }
}
