import type { SelectStatement } from '../ast.ts';
import type { QueryContext } from '../context.ts';
import { planSelect } from '../plan/index.ts';
import { Reader } from '../reader.ts';
import type { ResultSeries, StatementResult } from '../result.ts';
import { BYTES, rowBytes } from '../sizes.ts';
import { tableOf } from './batches.ts';
import { checkBuckets } from './fill.ts';
import { optionsOf, type Run, readingRange } from './options.ts';
import type { Row, Table } from './table.ts';
import { warningsOf } from './warnings.ts';

/** Rows are buffered up to this size, so that a statement can still fail cleanly or be retried. */
const FIRST_SEND_BYTES = 2 * 1024 * 1024;
/** After the first send, rows go out in batches of this size, before the garbage collector has to move them. */
const SEND_BYTES = 64 * 1024;

/**
 * With `context.output`, a long result is streamed there and only its tail is returned. Throws QUERY_SYNTAX, QUERY_UNSUPPORTED,
 * QUERY_LIMIT, STORE_BUSY or STORE_NOT_FOUND.
 */
export function select(statement: SelectStatement, context: QueryContext): Promise<StatementResult> {
  const { output } = context;
  output?.begin();
  return withSelection(statement, context, async (selection) => {
    const { batches, reader, isGrouped } = selection;
    const columns = [selection.timeName, ...selection.columns.map(({ name }) => name)];
    const zone = statement.timeZone === undefined ? {} : { timeZone: statement.timeZone };
    let series: ResultSeries[] = [];
    let held = { bytes: 0, rows: 0 };
    let last: Row | undefined;
    let hasSent = false;
    for await (const rows of batches) {
      let bytes = 0;
      for (const row of rows) {
        const isContinued = last !== undefined && last.name === row.name && last.tags.id === row.tags.id;
        if (!isContinued || series.length === 0) {
          const tags = isGrouped ? { tags: row.tags.values } : {};
          series.push({
            name: row.name,
            ...tags,
            columns,
            values: [],
            isTimed: true,
            ...(isContinued && { isContinued }),
          });
        }
        last = row;
        // Most charts have one column, and a spread allocates room for many.
        const values = row.values.length === 1 ? [row.timeNs, row.values[0] ?? null] : [row.timeNs, ...row.values];
        (series.at(-1) as ResultSeries).values.push(values);
        bytes += rowBytes(row.values);
      }
      reader.hold(bytes, rows.length);
      held = { bytes: held.bytes + bytes, rows: held.rows + rows.length };
      rows.length = 0;
      if (output === undefined || held.bytes < (hasSent ? SEND_BYTES : FIRST_SEND_BYTES)) continue;
      await output.send({ series, ...zone, ...(!hasSent && selection.messages()) });
      hasSent = true;
      series = [];
      reader.hold(-held.bytes, -held.rows);
      held = { bytes: 0, rows: 0 };
    }
    return { series, ...zone, ...selection.messages() };
  });
}

export interface Selection extends Table {
  timeName: string;
  isGrouped: boolean;
  reader: Reader;
  /** Warnings about the data read so far. */
  messages(): Pick<StatementResult, 'messages'>;
}

/** Plans a SELECT, and releases its memory when `use` has ended. */
export async function withSelection<T>(
  statement: SelectStatement,
  context: QueryContext,
  use: (selection: Selection) => Promise<T>,
): Promise<T> {
  const reader = new Reader(context);
  try {
    const plan = planSelect(statement, context, (columns) => reader.hold(columns * BYTES.column));
    const options = optionsOf(plan.statement, context);
    checkBuckets(options, context.limits);
    reader.columns = columnsOf(plan.statement);
    const run: Run = { context, reader, subquery: tableOf, ...readingRange(plan.statement, options) };
    return await use({
      ...tableOf(plan.statement, options, run, true),
      timeName: plan.timeName,
      isGrouped: options.dimensions.length > 0,
      reader,
      messages() {
        const texts = [...new Set(warningsOf(plan.statement, options, run))];
        return texts.length === 0 ? {} : { messages: texts.map((text) => ({ level: 'warning', text })) };
      },
    });
  } finally {
    reader.close();
  }
}

function columnsOf({ fields, sources }: SelectStatement): number {
  const inner = sources.map((source) => (source.type === 'subquery' ? columnsOf(source.statement) : 0));
  return Math.max(fields.length, ...inner);
}
