import type { SelectField, SelectStatement } from '../ast.ts';
import type { QueryContext } from '../context.ts';
import { measurementsOf } from '../sources.ts';
import { checkSelect } from './check.ts';
import { reduce } from './reduce.ts';
import { resolveNames } from './rewrite.ts';
import { Types } from './types.ts';

export { columnNames, extraColumns, fieldName } from './names.ts';
export { print } from './print.ts';
export { splitTime, TIME_MAX_NS, TIME_MIN_NS } from './time-range.ts';
export { kindOfRef, kindOfResult } from './types.ts';

export interface SelectPlan {
  /** The statement with each name's type resolved and wildcards expanded. */
  statement: SelectStatement;
  timeName: string;
}

/**
 * Validates a SELECT and resolves its names; `onColumns` receives each wildcard's column count. Throws QUERY_SYNTAX,
 * QUERY_UNSUPPORTED or STORE_NOT_FOUND.
 */
export function planSelect(
  statement: SelectStatement,
  context: QueryContext,
  onColumns: (count: number) => void,
): SelectPlan {
  const reduced = reduceFields(statement);
  checkSelect(reduced, { nowNs: context.nowNs });
  const types = new Types((source) => measurementsOf(context, source));
  const resolved = resolveNames(withoutTime(reduced), types, onColumns);
  for (const { expr } of resolved.fields) types.typeOf(expr, []);
  const time = statement.fields.find((field) => isTimeField(field) && field.alias !== undefined);
  return { statement: resolved, timeName: time?.alias ?? 'time' };
}

function reduceFields(statement: SelectStatement): SelectStatement {
  return mapStatements(statement, (one) => ({
    ...one,
    fields: one.fields.map((field) => ({ ...field, expr: reduce(field.expr) })),
  }));
}

/** Drops explicit `time` fields, since the time column is always present. */
function withoutTime(statement: SelectStatement): SelectStatement {
  return mapStatements(statement, (one) => ({ ...one, fields: one.fields.filter((field) => !isTimeField(field)) }));
}

function mapStatements(
  statement: SelectStatement,
  change: (statement: SelectStatement) => SelectStatement,
): SelectStatement {
  const changed = change(statement);
  const sources = changed.sources.map((source) =>
    source.type === 'subquery' ? { ...source, statement: mapStatements(source.statement, change) } : source,
  );
  return { ...changed, sources };
}

function isTimeField({ expr }: SelectField): boolean {
  return expr.type === 'ref' && expr.name === 'time';
}
