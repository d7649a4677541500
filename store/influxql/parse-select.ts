import type { RE2JS } from 're2js';
import type { Dimension, Expr, Fill, MeasurementSource, SelectField, SelectStatement, Source, Target } from './ast.ts';
import type { Cursor } from './cursor.ts';
import { SUBQUERY_NESTING_MAX } from './limits.ts';
import { parseExpr } from './parse-expr.ts';
import { zoneOffsetNs } from './time-zone.ts';

export function parseSelect(cursor: Cursor, depth = 0): SelectStatement {
  if (depth > SUBQUERY_NESTING_MAX) {
    cursor.failWith(`subqueries are nested too deeply (the limit is ${SUBQUERY_NESTING_MAX} levels)`);
  }
  const fields: SelectField[] = [];
  do fields.push(parseField(cursor));
  while (cursor.takeSymbol(',') !== undefined);
  const intoTarget = cursor.takeWord('INTO') === undefined ? undefined : parseTarget(cursor);
  // influxd parses INTO in a subquery but ignores it.
  const target = depth === 0 ? intoTarget : undefined;
  cursor.expectWord('FROM');
  const sources: Source[] = [];
  do sources.push(parseSubquery(cursor, depth) ?? parseSource(cursor));
  while (cursor.takeSymbol(',') !== undefined);
  const where = parseWhere(cursor);
  const groupBy = parseGroupBy(cursor);
  const fill = parseFill(cursor);
  const order = parseOrderBy(cursor);
  const rows = cursor.page('LIMIT', 'OFFSET');
  const series = cursor.page('SLIMIT', 'SOFFSET');
  const timeZone = parseTimeZone(cursor);
  return {
    type: 'select',
    fields,
    ...(target === undefined ? {} : { target }),
    sources,
    ...(where === undefined ? {} : { where }),
    groupBy,
    fill,
    isDescending: order === 'DESC',
    isOrdered: order !== undefined,
    rows,
    series,
    ...(timeZone === undefined ? {} : { timeZone }),
  };
}

function parseSubquery(cursor: Cursor, depth: number): Source | undefined {
  if (cursor.takeSymbol('(') === undefined) return undefined;
  cursor.expectWord('SELECT');
  const statement = parseSelect(cursor, depth + 1);
  cursor.expectSymbol(')');
  return { type: 'subquery', statement };
}

/** `m`, `rp.m`, `db.rp.m` or `db..m`; the name may be `:MEASUREMENT`. */
function parseTarget(cursor: Cursor): Target {
  const parts = [cursor.expectName()];
  while (parts.length < 3 && cursor.takeSymbol('.') !== undefined) {
    if (cursor.takeSymbol(':') !== undefined) {
      cursor.expectWord('MEASUREMENT');
      parts.push('');
    } else parts.push(parts.length === 1 && cursor.peek().text === '.' ? '' : cursor.expectName());
  }
  const name = parts.pop();
  const policy = parts.pop();
  const database = parts.pop();
  return { ...(name ? { name } : {}), ...(policy ? { policy } : {}), ...(database ? { database } : {}) };
}

export function parseSources(cursor: Cursor): MeasurementSource[] {
  const sources: MeasurementSource[] = [];
  do sources.push(parseSource(cursor));
  while (cursor.takeSymbol(',') !== undefined);
  return sources;
}

export function parseWhere(cursor: Cursor): Expr | undefined {
  return cursor.takeWord('WHERE') === undefined ? undefined : parseExpr(cursor);
}

function parseField(cursor: Cursor): SelectField {
  const { start } = cursor.peek();
  const expr = parseExpr(cursor);
  const op = conditionalIn(expr);
  if (op !== undefined) {
    const place = cursor.placeOf(start);
    cursor.failWith(`invalid operator ${op} in SELECT clause at ${place}; operator is intended for WHERE clause`);
  }
  return cursor.takeWord('AS') === undefined ? { expr } : { expr, alias: cursor.expectName() };
}

/** Finds an operator that is only allowed in conditions. */
function conditionalIn(expr: Expr): string | undefined {
  if (expr.type !== 'binary') return undefined;
  return /^[-+*/%&|^]$/.test(expr.op) ? (conditionalIn(expr.left) ?? conditionalIn(expr.right)) : expr.op;
}

/** `m`, `rp.m`, `db.rp.m` or `db..m`; the last may be a regular expression. */
function parseSource(cursor: Cursor): MeasurementSource {
  const parts: (string | RE2JS)[] = [];
  do {
    const regex = cursor.regex();
    if (regex !== undefined) parts.push(regex);
    else if (parts.length === 1 && cursor.peek().text === '.') parts.push('');
    else parts.push(cursor.expectName());
  } while (parts.length < 3 && typeof parts.at(-1) === 'string' && cursor.takeSymbol('.') !== undefined);
  const match = parts.pop() as string | RE2JS;
  const policy = parts.pop() as string | undefined;
  const database = parts.pop() as string | undefined;
  return { type: 'measurement', match, ...(policy ? { policy } : {}), ...(database ? { database } : {}) };
}

export function parseGroupBy(cursor: Cursor): Dimension[] {
  const dimensions: Dimension[] = [];
  if (cursor.takeWord('GROUP') === undefined) return dimensions;
  cursor.expectWord('BY');
  do dimensions.push(parseDimension(cursor));
  while (cursor.takeSymbol(',') !== undefined);
  return dimensions;
}

function parseDimension(cursor: Cursor): Dimension {
  const expr = parseExpr(cursor);
  switch (expr.type) {
    case 'wildcard':
      return { type: 'wildcard' };
    case 'regex':
      return { type: 'regex', regex: expr.regex };
    case 'ref':
      if (expr.name.toLowerCase() !== 'time') return { type: 'tag', name: expr.name };
      return invalid('time() is a function and expects at least one argument');
    case 'call':
      return expr.name === 'time' ? timeDimension(expr.args) : invalid('only time() calls allowed in dimensions');
    default:
      return invalid('only time and tag dimensions allowed');
  }
}

function timeDimension(args: readonly Expr[]): Dimension {
  const [interval, offset] = args;
  if (interval === undefined || args.length > 2) return invalid('time dimension expected 1 or 2 arguments');
  if (interval.type !== 'duration' || interval.ns <= 0n) return invalid('time dimension must have duration argument');
  const intervalNs = interval.ns;
  if (offset === undefined) return { type: 'time', intervalNs, offsetNs: 0n };
  if (offset.type === 'duration') return { type: 'time', intervalNs, offsetNs: offset.ns % intervalNs };
  if (offset.type === 'call' && offset.name === 'now') return { type: 'time', intervalNs, offsetNs: 'now' };
  return invalid('time dimension offset must be duration or now()');
}

function invalid(reason: string): Dimension {
  return { type: 'invalid', reason };
}

function parseFill(cursor: Cursor): Fill {
  if (cursor.takeWord('FILL') === undefined) return 'null';
  cursor.expectSymbol('(');
  const token = cursor.peek();
  let fill: Fill;
  const word = cursor.takeWord('NULL', 'NONE', 'PREVIOUS', 'LINEAR');
  if (word !== undefined) fill = word.toLowerCase() as Fill;
  else {
    const value = parseExpr(cursor);
    if (value.type !== 'integer' && value.type !== 'number') {
      return cursor.failWith(`expected number argument in fill(), found ${token.text}`);
    }
    fill = Number(value.value);
  }
  cursor.expectSymbol(')');
  return fill;
}

function parseOrderBy(cursor: Cursor): string | undefined {
  if (cursor.takeWord('ORDER') === undefined) return undefined;
  cursor.expectWord('BY');
  let direction = cursor.takeWord('ASC', 'DESC');
  if (direction === undefined) {
    if (cursor.expectName().toLowerCase() !== 'time') cursor.failWith('only ORDER BY time supported at this time');
    direction = cursor.takeWord('ASC', 'DESC') ?? 'ASC';
  }
  if (cursor.peek().text === ',') cursor.failWith('only ORDER BY time supported at this time');
  return direction;
}

function parseTimeZone(cursor: Cursor): string | undefined {
  if (cursor.takeWord('TZ') === undefined) return undefined;
  cursor.expectSymbol('(');
  const token = cursor.next();
  if (token.type !== 'string') return cursor.failWith('expected string argument in tz()');
  cursor.expectSymbol(')');
  try {
    zoneOffsetNs(token.value, 0n);
  } catch {
    return cursor.failWith(`unable to find time zone ${token.value}`);
  }
  return token.value;
}
