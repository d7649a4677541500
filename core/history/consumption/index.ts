/* Fetches a meter's readings from a store and computes its consumption. In this folder, only this file and stored.ts do I/O. */

import { nextTurn as pause } from '../../base/structures/index.ts';
import { MINUTE_MS } from '../../base/time/index.ts';
import { isRescaled, type NumberKind, ROLLUP_LEVELS, rawFieldOf, rollupField } from '../../protocol/index.ts';
import { type Periods, periodsOf } from '../periods.ts';
import { ALL_TIME } from '../selection.ts';
import type { FieldRow, Source } from '../source.ts';
import { type FieldRange, historyStartMs, summariesOf } from '../summaries.ts';
import { type Amount, type AmountsTail, amountsOf, sumAmounts } from './amounts.ts';
import { energiesOf, POWER_LOOK_BACK_MS, type PowerTail } from './power.ts';
import type { Tail } from './tail.ts';
import { type Consumption, countTotals, type TotalOptions, type TotalPages, usagesOf } from './totals.ts';
import { WINDOW } from './window.ts';

export { type Calibration, type Consumption, intendedScale, type OnShare } from './totals.ts';

/** Readings per page. Each becomes several objects, which in a larger page would outlive V8's young generation and triple the CPU time. */
const PAGE_READINGS = 400;
const SAMPLE_READINGS = 10_000;

export interface ConsumptionQuery extends FieldRange, Pick<TotalOptions, 'calibrations' | 'isGuess' | 'onShare'> {
  kind: Exclude<NumberKind, 'measurement'>;
  /** Set if the readings are a power, which is integrated to kWh. `kind` is then `net`. */
  kwPerUnit?: number | undefined;
  periods: Periods;
  timeZone: string;
  /** Lets the store return one aggregate per `periods.stepMs` instead of every reading, which is faster but less exact. */
  approximate?: boolean | undefined;
  /** Starts reading at this time, if that is earlier than the usual look-back before the range. */
  readFromMs?: number;
  /** The consumption between successive readings, if it is already computed (see stored.ts). If given, no readings are fetched. */
  steps?: Amount[] | undefined;
}

export interface MeterEnd {
  tail?: Tail | AmountsTail | PowerTail | undefined;
}

export function consumptionOf(source: Source, query: ConsumptionQuery): AsyncGenerator<Consumption> {
  const { kind, periods, isGuess, onShare } = query;
  const steps = query.steps ? [query.steps] : stepsOf(source, query);
  if (kind === 'amount') return sumAmounts(steps, periods, query, onShare);
  return countTotals(steps, periods, query, { isNet: kind === 'net', isGuess, onShare, omitsGaps: !!query.kwPerUnit });
}

/**
 * Yields the consumption between successive readings, without glitches. It resumes after `end.tail` if that is set, and otherwise
 * starts one `WINDOW` before the range. See `usagesOf` for how `end` is updated.
 */
export async function* stepsOf(source: Source, query: ConsumptionQuery, end?: MeterEnd): AsyncGenerator<Amount[]> {
  const { device, field, kind, kwPerUnit, periods, calibrations, readFromMs = ALL_TIME.toMs } = query;
  const lastMs = end?.tail?.lastMs;
  const startMs = lastMs ?? (await windowStartMs(source, query));
  const stepMs = kwPerUnit ? MINUTE_MS : periods.stepMs;
  const around = {
    device,
    field,
    fromMs: Math.max(ALL_TIME.fromMs, Math.min(startMs, readFromMs)),
    toMs: ALL_TIME.toMs,
  };
  // Resuming from `end.tail` needs every reading after `lastMs`. Readings expire oldest first, so if the one at `lastMs` is still stored
  // (`isJoined`), the later ones are too. For that check to work next time, the last row must be a reading, not a rollup (`endsSingly`).
  let [isJoined, endsSingly] = [lastMs === undefined, true];
  async function* read(): TotalPages {
    const finest: Source = {
      ...source,
      hasRollups: source.hasRollups && lastMs === undefined,
      rows: (scan) => source.rows({ ...scan, pageValues: PAGE_READINGS }),
    };
    for await (const page of summariesOf(finest, around, query.approximate ? stepMs : undefined)) {
      if (page.length === 0) continue;
      isJoined ||= page[0]?.timeMs === lastMs;
      endsSingly = page.at(-1)?.widthMs === 0;
      yield page[0]?.timeMs === lastMs ? page.filter(({ timeMs }) => timeMs !== lastMs) : page;
    }
  }
  const raws = calibrations?.some(isRescaled) ? source.rows({ ...around, fields: [rawFieldOf(field)] }) : undefined;
  const pages = raws ? withRawValues(read(), raws) : read();
  if (kwPerUnit) {
    const firstMs = lastMs ?? (await historyStartMs(source, { ...around, ...ALL_TIME }));
    const silentFromMs = Number(firstMs) < around.fromMs ? around.fromMs : undefined;
    yield* energiesOf(pages, { kwPerUnit, calibrations, silentFromMs }, (end ?? {}) as { tail?: PowerTail });
  } else if (kind === 'amount') yield* amountsOf(read(), (end ?? {}) as { tail?: AmountsTail });
  else {
    const days = kind === 'daily' ? periodsOf('1d', query.timeZone) : undefined;
    const options = { days, isNet: kind === 'net', calibrations, pause };
    yield* usagesOf(pages, options, end as { tail?: Tail } | undefined);
  }
  if (end && !(isJoined && endsSingly)) end.tail = undefined;
}

/** Whether a metric's first readings rise like a running total, apart from a few resets and glitches. */
export async function risesLikeTotal(source: Source, device: string, field: string): Promise<boolean> {
  const values: number[] = [];
  for await (const page of summariesOf(source, { ...ALL_TIME, device, field }))
    if (values.push(...page.slice(0, SAMPLE_READINGS).map(({ last }) => last)) >= SAMPLE_READINGS) break;
  const count = (sign: number): number =>
    values.filter((value, at) => sign * (value - Number(values[at - 1])) > 0).length;
  return count(1) > 1 + 10 * count(-1);
}

/**
 * Where to start reading so that glitch detection has enough history (one `WINDOW`) before `fromMs`. Only readings above 0 count towards
 * that history, since a meter may report 0 throughout an outage.
 */
async function windowStartMs(
  source: Source,
  { device, field, fromMs, kind, kwPerUnit }: ConsumptionQuery,
): Promise<number> {
  if (kwPerUnit) return fromMs - POWER_LOOK_BACK_MS;
  if (kind === 'amount') return fromMs - WINDOW.spanMs;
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

/** Sets `raw` on each reading to its value before calibration, found in `raws` by timestamp. Skips rollups and other aggregates. */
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
