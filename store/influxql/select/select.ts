import type { SelectStatement } from '../ast.ts';
import { ExpiredError } from '../computed.ts';
import type { QueryContext } from '../context.ts';
import { planSelect, TIME_MIN_NS } from '../plan/index.ts';
import { Reader } from '../reader.ts';
import type { ResultSeries, StatementResult } from '../result.ts';
import { BYTES, rowBytes } from '../sizes.ts';
import type { FoldRange } from '../vector/index.ts';
import { tableOf } from './batches.ts';
import { checkBuckets } from './fill.ts';
import { type Options, optionsOf, optionsWithin, type Run, rangeWithin, readingRange } from './options.ts';
import type { Row, Table } from './table.ts';
import { splitUnits } from './units.ts';
import { viewsAt, warningsOf } from './warnings.ts';
import { windowOf } from './windows.ts';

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
  return withSelection(statement, context, async (selection) => {
    output?.begin();
    const { batches, reader, dimensions, expiry } = selection;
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
          const tags = dimensions.length > 0 ? { tags: row.tags.values } : {};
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
      if (!hasSent) await selection.commit();
      await output.send({ series, ...zone, ...(!hasSent && selection.messages()) });
      hasSent = true;
      series = [];
      reader.hold(-held.bytes, -held.rows);
      held = { bytes: 0, rows: 0 };
    }
    // Grafana discards `messages`, so the warning also becomes an empty series, named for a legend that shows any of its tags.
    if (expiry && context.isGrafanaPanel) {
      const tags = Object.fromEntries(dimensions.map((key) => [key, expiry.text]));
      const values = [columns.map((_, at) => (at === 0 ? expiry.sinceNs : null))];
      series.push({ name: expiry.text, tags, columns, values, isTimed: true });
    }
    return { series, ...zone, ...selection.messages() };
  });
}

export interface Selection extends Table {
  timeName: string;
  dimensions: readonly string[];
  /** Set if the range was shortened to the readings that have not expired. */
  expiry: { sinceNs: bigint; text: string } | undefined;
  /** Call before sending rows, after which the statement cannot start again. Throws ExpiredError if a later series would. */
  commit(): Promise<void>;
  reader: Reader;
  /** Warnings about the data read so far. */
  messages(): Pick<StatementResult, 'messages'>;
}

/** Plans a SELECT, and releases its memory when `use` has ended. After an ExpiredError, calls `use` again for the range from `sinceNs`. */
export async function withSelection<T>(
  statement: SelectStatement,
  context: QueryContext,
  use: (selection: Selection) => Promise<T>,
  sinceNs = TIME_MIN_NS,
): Promise<T> {
  const reader = new Reader(context);
  const since = sinceNs > TIME_MIN_NS && new Date(Number(sinceNs / 1_000_000n)).toISOString().replace('.000', '');
  const expiry = since ? { sinceNs, text: `no result before ${since}: readings have expired` } : undefined;
  try {
    const plan = planSelect(statement, context, (columns) => reader.hold(columns * BYTES.column));
    const asked = optionsOf(plan.statement, context);
    const remaining = (range: FoldRange): FoldRange =>
      range.fromNs < sinceNs && expiry ? { ...range, fromNs: sinceNs } : range;
    checkBuckets(asked, context.limits);
    reader.columns = columnsOf(plan.statement);
    const run: Run = { context, reader, subquery: tableOf, ...remaining(readingRange(plan.statement, asked)) };
    const range = rangeWithin(asked, run);
    const { statement: split } = context.views
      ? await reader.step(() => splitUnits(plan.statement, { ...asked, ...range }, run))
      : plan;
    const options = { ...(context.views ? optionsOf(split, context) : asked), ...range };
    let mayRestart = context.views !== undefined && statement.target === undefined;
    try {
      return await use({
        ...tableOf(split, options, run, true),
        timeName: plan.timeName,
        dimensions: options.dimensions,
        expiry,
        reader,
        async commit() {
          if (mayRestart && (await completeSince(split, options, run)) > sinceNs) throw new ExpiredError();
          mayRestart = false;
        },
        messages() {
          const texts = [...(expiry ? [expiry.text] : []), ...new Set(warningsOf(split, options, run))];
          return texts.length === 0 ? {} : { messages: texts.map((text) => ({ level: 'warning', text })) };
        },
      });
    } catch (error) {
      const laterNs = mayRestart && error instanceof ExpiredError ? await completeSince(split, options, run) : sinceNs;
      if (laterNs <= sinceNs) throw error;
      sinceNs = laterNs;
    }
  } finally {
    reader.close();
  }
  return withSelection(statement, context, use, sinceNs);
}

function columnsOf({ fields, sources }: SelectStatement): number {
  const inner = sources.map((source) => (source.type === 'subquery' ? columnsOf(source.statement) : 0));
  return Math.max(fields.length, ...inner);
}

/**
 * The time from which a statement's views still have all the readings that it needs; TIME_MIN_NS if none has expired. A window that has
 * lost some would show a wrong figure, so it is skipped unless it is the last.
 */
async function completeSince(statement: SelectStatement, options: Options, run: Run): Promise<bigint> {
  const times: bigint[] = [];
  const range = rangeWithin(readingRange(statement, options), run);
  const outer = { ...options, ...range };
  for (const source of statement.sources) {
    if (source.type === 'subquery')
      times.push(await completeSince(source.statement, optionsWithin(source.statement, outer, run.context), run));
    else
      for (const { view, series } of viewsAt(source, options, run))
        for (const one of series) times.push((await view.computed.completeSince?.(one, range)) ?? TIME_MIN_NS);
  }
  const sinceNs = times.reduce((a, b) => (a > b ? a : b), TIME_MIN_NS);
  if (sinceNs === TIME_MIN_NS) return sinceNs;
  const { endNs } = windowOf(options, sinceNs - 1n);
  return endNs < options.toNs && endNs < run.context.nowNs ? endNs : sinceNs;
}
