import { LatticeError } from '../../core/base/errors/index.ts';
import type { Series } from '../engine/index.ts';
import type { BinaryExpr, Expr, KeyMatch } from './ast.ts';
import { unsupported } from './cursor.ts';
import { refsOf } from './expression.ts';
import { bindCondition, FieldReader } from './select/index.ts';
import { type Found, tagKeysIn, tagValuesIn } from './sources.ts';

/**
 * The WHERE of SHOW MEASUREMENTS. As in influxd, each comparison is about a whole measurement: `=` and `=~` need one
 * matching value of the tag; `!=` and `!~` need the tag, and no matching value. Throws QUERY_SYNTAX.
 */
export function measurementFilter(expr: Expr | undefined): (found: Found) => boolean {
  if (expr === undefined) return () => true;
  if (expr.type === 'boolean') return () => expr.value;
  if (expr.type !== 'binary') throw new LatticeError('QUERY_SYNTAX', 'invalid tag comparison operator');
  if (expr.op !== 'AND' && expr.op !== 'OR') return comparisonFilter(expr);
  const [left, right] = [measurementFilter(expr.left), measurementFilter(expr.right)];
  return expr.op === 'AND' ? (found) => left(found) && right(found) : (found) => left(found) || right(found);
}

function comparisonFilter({ op, left, right }: BinaryExpr): (found: Found) => boolean {
  const isRegex = op === '=~' || op === '!~';
  if (!isRegex && op !== '=' && op !== '!=') throw new LatticeError('QUERY_SYNTAX', 'invalid tag comparison operator');
  const [tag, other] = left.type === 'string' ? [right, left] : [left, right];
  if (tag.type !== 'ref') throw new LatticeError('QUERY_SYNTAX', `left side of '${op}' must be a tag key`);
  if (other.type !== 'regex' && other.type !== 'string') {
    const wanted = isRegex ? 'a regular expression' : 'a tag value string';
    throw new LatticeError('QUERY_SYNTAX', `right side of '${op}' must be ${wanted}`);
  }
  const isMatch = (value: string): boolean =>
    other.type === 'regex' ? other.regex.test(value) : value === other.value;
  return ({ measurement, series }) => {
    const values = tag.name === '_name' ? [measurement.name] : tagValuesIn(series, tag.name);
    return values.length > 0 && values.some(isMatch) === (op === '=' || op === '=~');
  };
}

/** Like influxd, throws QUERY_SYNTAX for comparisons that the tag index cannot evaluate. */
export function checkTagOperators(expr: Expr): void {
  if (expr.type !== 'binary') return;
  if (expr.op === 'AND' || expr.op === 'OR') for (const side of [expr.left, expr.right]) checkTagOperators(side);
  else if (!['=', '!=', '=~', '!~'].includes(expr.op)) {
    throw new LatticeError('QUERY_SYNTAX', 'invalid tag comparison operator');
  }
}

/** In influxd, `_name` and `_tagKey` are system names; as tags they would silently match nothing. Throws QUERY_UNSUPPORTED. */
export function refuseSystemNames(expr: Expr): void {
  const ref = refsOf(expr).find(({ name, cast }) => cast !== 'tag' && (name === '_name' || name === '_tagKey'));
  if (ref !== undefined) unsupported(`${ref.name} in this WHERE clause`);
}

/** The rows of SHOW TAG VALUES. In the condition, `value` is the row's value, unless the measurement has a tag of that name. */
export function tagValuesWhere(
  { measurement, series }: Found,
  match: KeyMatch,
  where: Expr | undefined,
): [key: string, value: string][] {
  const fields = new FieldReader(measurement);
  const keys = tagKeysIn(series);
  const rowsOf = (key: string, some: readonly Series[]): [string, string][] =>
    tagValuesIn(some, key).map((value) => [key, value]);
  const wanted = keys.filter((key) => matchesKey(match, key));
  if (where === undefined || keys.includes('value') || !refsOf(where).some(({ name }) => name === 'value')) {
    const kept = where === undefined ? series : series.filter((one) => bindCondition(where, one, fields) !== false);
    return wanted.flatMap((key) => rowsOf(key, kept));
  }
  const condition = withValueAsTag(where);
  return wanted.flatMap((key) => {
    const kept = series.filter((one) => {
      const tags = new Map(one.tags).set('value', one.tags.get(key) ?? '');
      return bindCondition(condition, { id: one.id, key: one.key, tags }, fields) !== false;
    });
    return rowsOf(key, kept);
  });
}

/** Casts `value` to a tag, so that a field of that common name does not shadow it. */
function withValueAsTag(expr: Expr): Expr {
  if (expr.type === 'binary') return { ...expr, left: withValueAsTag(expr.left), right: withValueAsTag(expr.right) };
  return expr.type === 'ref' && expr.name === 'value' ? { ...expr, cast: 'tag' } : expr;
}

export function matchesKey(match: KeyMatch, key: string): boolean {
  const isMatch = 'regex' in match ? match.regex.test(key) : match.names.includes(key);
  return isMatch !== match.isNegated;
}
