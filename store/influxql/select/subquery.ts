import type { Expr, RefExpr, SelectStatement } from '../ast.ts';
import { compile } from '../expression.ts';
import { castTo, type Kind } from '../operators.ts';
import { extraColumns, fieldName, kindOfRef } from '../plan/index.ts';
import type { ResultValue } from '../result.ts';
import { type Options, optionsWithin, type Run } from './options.ts';
import type { Point } from './points.ts';
import type { Row, Table } from './table.ts';
import { subsetOf, type Tags } from './tags.ts';

type Read = (row: Row) => ResultValue;

/** Runs a subquery and yields its rows as batches of points, with column `ref` as the value and others as auxiliary values. */
export async function* readSubquery(
  statement: SelectStatement,
  ref: RefExpr | undefined,
  options: Options,
  run: Run,
  isOrdered: boolean,
): AsyncGenerator<Point[]> {
  const value = ref === undefined ? undefined : columnReader(statement, ref);
  if (ref !== undefined && (value === undefined || kindOfRef(ref) === undefined)) return;
  const beside = options.beside.map((one) => columnReader(statement, one) ?? (() => null));
  const inner = optionsWithin(statement, options, run.context);
  const table = run.subquery(statement, inner, run, isOrdered);
  const passes = filterOf(options.condition, table);
  const keys = options.groupBy.length > 0 ? options.groupBy : options.dimensions;
  const isNarrower = keys.length !== inner.groupBy.length;
  for await (const rows of table.batches) {
    const narrowed = new Map<Tags, Tags>();
    const narrow = (tags: Tags): Tags =>
      narrowed.getOrInsertComputed(tags, () => subsetOf((key) => tags.values[key], keys));
    const points = rows.filter(passes).map((row) => ({
      name: row.name,
      tags: isNarrower ? narrow(row.tags) : row.tags,
      timeNs: row.timeNs,
      value: value === undefined ? null : value(row),
      beside: beside.map((read) => read(row)),
    }));
    rows.length = 0;
    yield points;
  }
}

/** Reads the named column, or else the subquery's GROUP BY tag of that name. */
function columnReader(statement: SelectStatement, ref: RefExpr): Read | undefined {
  const kind = kindOfRef(ref);
  let column = 0;
  for (const field of statement.fields) {
    if (fieldName(field) === ref.name) return cellReader(column, kind);
    for (const extra of extraColumns(field.expr)) {
      column++;
      if (extra.name === ref.name) return cellReader(column, 'string');
    }
    column++;
  }
  const isTag = statement.groupBy.some((dimension) => dimension.type === 'tag' && dimension.name === ref.name);
  return isTag ? (row) => row.tags.values[ref.name] ?? null : undefined;
}

function cellReader(column: number, kind: Kind): Read {
  return (row) => castTo(row.values[column] as ResultValue, kind);
}

/** Compiles the outer query's condition. A name that is not a column is a tag. */
function filterOf(condition: Expr | undefined, table: Table): (row: Row) => boolean {
  if (condition === undefined) return () => true;
  const compiled = compile<Row>(condition, {
    dividesToFloat: false,
    resolve(expr) {
      const column = table.columns.findIndex(({ name }) => name === expr.name);
      if (expr.type === 'ref' && column >= 0)
        return { kind: kindOfRef(expr), read: cellReader(column, kindOfRef(expr)) };
      return { kind: 'string', read: (row) => row.tags.values[expr.name] ?? '' };
    },
  });
  return (row) => compiled.read(row) === true;
}
