import type { SelectStatement } from '../ast.ts';
import { type QueryContext, Reader } from '../context.ts';
import { planSelect } from '../plan/index.ts';
import type { ResultSeries, StatementResult } from '../result.ts';
import { checkBuckets } from './fill.ts';
import { optionsOf, readingRange } from './options.ts';
import { computeRows } from './rows.ts';
import type { Row, Table } from './table.ts';

/** Runs a SELECT. Throws QUERY_SYNTAX, QUERY_UNSUPPORTED, QUERY_LIMIT, STORE_NOT_FOUND. */
export async function select(statement: SelectStatement, context: QueryContext): Promise<StatementResult> {
  const { columns, rows, timeName, isGrouped } = await selectTable(statement, context);
  return {
    series: seriesOf(rows, [timeName, ...columns.map(({ name }) => name)], isGrouped),
    ...(statement.timeZone === undefined ? {} : { timeZone: statement.timeZone }),
  };
}

interface SelectTable extends Table {
  timeName: string;
  isGrouped: boolean;
}

/** The rows of a SELECT before they are put into series. */
export async function selectTable(statement: SelectStatement, context: QueryContext): Promise<SelectTable> {
  const plan = planSelect(statement, context);
  const options = optionsOf(plan.statement, context);
  checkBuckets(options, context.limits);
  const table = await computeRows(plan.statement, options, {
    context,
    reader: new Reader(context, columnsOf(plan.statement)),
    computeRows,
    ...readingRange(plan.statement, options),
  });
  return { ...table, timeName: plan.timeName, isGrouped: options.dimensions.length > 0 };
}

/** Of the statement or of a subquery, whichever has more. */
function columnsOf({ fields, sources }: SelectStatement): number {
  const inner = sources.map((source) => (source.type === 'subquery' ? columnsOf(source.statement) : 0));
  return Math.max(fields.length, ...inner);
}

/** Neighbouring rows of one series make one series of the answer. */
function seriesOf(rows: readonly Row[], columns: string[], isGrouped: boolean): ResultSeries[] {
  const series: ResultSeries[] = [];
  let last: Row | undefined;
  for (const row of rows) {
    if (last === undefined || last.name !== row.name || last.tags.id !== row.tags.id) {
      series.push({
        name: row.name,
        ...(isGrouped ? { tags: { ...row.tags.values } } : {}),
        columns,
        values: [],
        isTimed: true,
      });
    }
    last = row;
    (series.at(-1) as ResultSeries).values.push([row.timeNs, ...row.values]);
  }
  return series;
}
