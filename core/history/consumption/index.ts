/* Reads what a metric's consumption depends on from a store. The other files of this folder do no I/O. */
import { nextTurn as pause } from '../../collections/index.ts';
import { isRescaled, type NumberKind, ROLLUP_LEVELS, rawFieldOf, rollupField } from '../../protocol/index.ts';
import { type Periods, periodsOf } from '../periods.ts';
import { ALL_TIME } from '../selection.ts';
import type { FieldRow, Source } from '../source.ts';
import { type FieldRange, summariesOf } from '../summaries.ts';
import { sumAmounts } from './amounts.ts';
import { type Consumption, countTotals, type TotalOptions, type TotalPages } from './totals.ts';
import { WINDOW } from './window.ts';

export type { Calibration, Consumption, OnShare } from './totals.ts';
export { WINDOW } from './window.ts';

export interface ConsumptionQuery extends FieldRange, Pick<TotalOptions, 'calibrations' | 'isGuess' | 'onShare'> {
  kind: Exclude<NumberKind, 'measurement'>;
  periods: Periods;
  timeZone: string;
  /** Lets the store summarize readings, which is faster. */
  approximate?: boolean | undefined;
}

export async function* consumptionOf(source: Source, query: ConsumptionQuery): AsyncGenerator<Consumption> {
  const { device, field, kind, periods, calibrations, isGuess, onShare } = query;
  const fromMs =
    kind === 'amount' ? Math.max(ALL_TIME.fromMs, query.fromMs - WINDOW.spanMs) : await windowStartMs(source, query);
  const around = { device, field, fromMs, toMs: ALL_TIME.toMs };
  const pages = summariesOf(source, around, query.approximate ? periods.stepMs : undefined);
  if (kind === 'amount') return yield* sumAmounts(pages, periods, query, onShare);
  const days = kind === 'daily' ? periodsOf('1d', query.timeZone) : undefined;
  const raws = calibrations?.some(isRescaled) ? source.rows({ ...around, fields: [rawFieldOf(field)] }) : undefined;
  yield* countTotals(raws ? withRawValues(pages, raws) : pages, periods, query, {
    days,
    isNet: kind === 'net',
    calibrations,
    isGuess,
    onShare,
    pause,
  });
}

/** Goes back a window from the range, both in time and in readings, not counting an outage in which the meter reported 0. */
async function windowStartMs(source: Source, { device, field, fromMs }: FieldRange): Promise<number> {
  let [toMs, hops] = [fromMs, 0];
  for (const level of [undefined, ...(source.hasRollups ? ROLLUP_LEVELS : [])]) {
    const fields = [level ? rollupField(field, 'max') : field];
    for (; hops < WINDOW.readingsMin + 2; hops++) {
      const lastMs = await source.lastPositiveMs({ device, fields, level, ...ALL_TIME, toMs });
      if (lastMs === undefined) break;
      toMs = lastMs - WINDOW.spanMs / WINDOW.readingsMin;
    }
  }
  return hops < WINDOW.readingsMin + 2 ? ALL_TIME.fromMs : toMs;
}

/** Joins single readings with their raw values, by timestamp. */
async function* withRawValues(pages: TotalPages, raws: AsyncGenerator<FieldRow[]>): TotalPages {
  let rows: FieldRow[] | undefined = [];
  let at = 0;
  for await (const page of pages) {
    for (const summary of page) {
      if (summary.widthMs > 0) continue;
      while (rows !== undefined && (rows[at]?.[0] ?? Number.NEGATIVE_INFINITY) < summary.timeMs)
        if (++at >= rows.length) [rows, at] = [(await raws.next()).value, 0];
      const row = rows?.[at];
      if (row?.[0] === summary.timeMs) summary.raw = Number(row[1]);
    }
    yield page;
  }
}
