import { LatticeError } from '../../../core/base/errors/index.ts';
import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { CallExpr, DataType, Dimension, Expr, RefExpr, SelectField, SelectStatement } from '../ast.ts';
import { fieldName } from './names.ts';
import { print } from './print.ts';
import type { Types } from './types.ts';

interface Name {
  name: string;
  type: DataType | undefined;
}

/** Types every name, and expands wildcards and regular expressions; subqueries first. */
export function resolveNames(
  statement: SelectStatement,
  types: Types,
  onColumns: (count: number) => void,
): SelectStatement {
  const sources = statement.sources.map((source) =>
    source.type === 'subquery' ? { ...source, statement: resolveNames(source.statement, types, onColumns) } : source,
  );
  const typed = (expr: Expr): Expr => withTypes(expr, (ref) => types.typeOf(ref, sources));
  const fields = statement.fields.map((field) => ({ ...field, expr: typed(field.expr) }));
  const resolved: SelectStatement = {
    ...statement,
    sources,
    fields,
    ...(statement.where === undefined ? {} : { where: typed(statement.where) }),
  };
  const spreadsTags = statement.groupBy.some(({ type }) => type === 'wildcard' || type === 'regex');
  if (!spreadsTags && !fields.some((field) => hasWildcard(field.expr))) return resolved;
  const all = types.namesOf(sources);
  const tags = [...all.tags].sort(compareBytes);
  const grouped = new Set(statement.groupBy.map((dimension) => (dimension.type === 'tag' ? dimension.name : '')));
  const names: Name[] = [...all.fields].map(([name, type]) => ({ name, type }));
  if (names.length > 0 && !spreadsTags) {
    for (const name of tags) if (!grouped.has(name)) names.push({ name, type: 'tag' });
  }
  names.sort((a, b) => compareBytes(a.name, b.name) || Number(a.type === 'tag') - Number(b.type === 'tag'));
  const counted = <T>(columns: T[]): T[] => {
    onColumns(columns.length);
    return columns;
  };
  return {
    ...resolved,
    fields: fields.flatMap((field) => counted(spreadField(field, names))),
    groupBy: statement.groupBy.flatMap((dimension) => counted(spreadDimension(dimension, tags))),
  };
}

function withTypes(expr: Expr, typeOf: (ref: RefExpr) => DataType | undefined): Expr {
  if (expr.type === 'ref') {
    if (expr.cast !== undefined && expr.cast !== 'field') return expr;
    const type = typeOf(expr);
    if (type === 'tag' && expr.cast === 'field') return expr;
    return { type: 'ref', name: expr.name, ...(type === undefined ? {} : { cast: type }) };
  }
  if (expr.type === 'call') return { ...expr, args: expr.args.map((arg) => withTypes(arg, typeOf)) };
  if (expr.type !== 'binary') return expr;
  return { ...expr, left: withTypes(expr.left, typeOf), right: withTypes(expr.right, typeOf) };
}

function hasWildcard(expr: Expr): boolean {
  if (expr.type === 'call') return expr.args.some(hasWildcard);
  if (expr.type === 'binary') return hasWildcard(expr.left) || hasWildcard(expr.right);
  return expr.type === 'wildcard' || expr.type === 'regex';
}

function spreadDimension(dimension: Dimension, tags: readonly string[]): Dimension[] {
  if (dimension.type !== 'wildcard' && dimension.type !== 'regex') return [dimension];
  const names = dimension.type === 'regex' ? tags.filter((name) => dimension.regex.test(name)) : tags;
  return names.map((name) => ({ type: 'tag', name }));
}

function spreadField(field: SelectField, names: readonly Name[]): SelectField[] {
  const { expr } = field;
  if (expr.type === 'wildcard') {
    return names
      .filter(({ type }) => expr.only === undefined || (type === 'tag') === (expr.only === 'tag'))
      .map(toField);
  }
  if (expr.type === 'regex') return names.filter(({ name }) => expr.regex.test(name)).map(toField);
  if (expr.type === 'binary' && hasWildcard(expr)) {
    throw new LatticeError('QUERY_SYNTAX', `unsupported expression with wildcard: ${print(expr)}`);
  }
  return expr.type === 'call' ? spreadCall(field, expr, names) : [field];
}

function toField({ name, type }: Name): SelectField {
  return { expr: { type: 'ref', name, ...(type === undefined ? {} : { cast: type }) } };
}

/** Expands `mean(*)` to one call per eligible field: mean_a, mean_b. */
function spreadCall(field: SelectField, call: CallExpr, names: readonly Name[]): SelectField[] {
  const innermost = innermostCall(call);
  const [star] = innermost.args;
  if (star?.type !== 'wildcard' && star?.type !== 'regex') return [field];
  if (star.type === 'wildcard' && star.only === 'tag') {
    throw new LatticeError('QUERY_SYNTAX', `unable to use tag wildcard in ${innermost.name}()`);
  }
  return names
    .filter(({ name, type }) => takes(innermost.name, type) && (star.type !== 'regex' || star.regex.test(name)))
    .map((name) => ({
      expr: withFirstArgument(call, toField(name).expr),
      alias: `${fieldName(field)}_${name.name}`,
    }));
}

function innermostCall(call: CallExpr): CallExpr {
  const [first] = call.args;
  return first?.type === 'call' ? innermostCall(first) : call;
}

function withFirstArgument(call: CallExpr, argument: Expr): CallExpr {
  const [first, ...others] = call.args;
  return { ...call, args: [first?.type === 'call' ? withFirstArgument(first, argument) : argument, ...others] };
}

const ANY_TYPE: ReadonlySet<string> = new Set(['count', 'first', 'last', 'distinct', 'elapsed', 'mode', 'sample']);

/** Whether the function's wildcard matches fields of this type. */
function takes(name: string, type: DataType | undefined): boolean {
  if (type === 'float' || type === 'integer') return true;
  if (type === 'string') return ANY_TYPE.has(name);
  return type === 'boolean' && (ANY_TYPE.has(name) || name === 'min' || name === 'max');
}
