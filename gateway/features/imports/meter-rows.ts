/* Finds out whether a meter's column holds totals or amounts, and sees to it that no time is counted twice. */
import { getOrCreate } from '../../../core/collections/index.ts';
import type { FileReport, Table, TableRow } from '../../../core/data-files/index.ts';
import { isMeterUnit, type MetricUnit } from '../../../core/data-files/units.ts';
import { metricOf } from '../../../core/protocol/index.ts';
import { guessedKindOf, type NumberKind } from '../../../core/protocol/number-kinds.ts';
import { quoteIdentifier } from '../../../core/store-client/index.ts';
import { HOUR_MS } from '../../../core/time/units.ts';
import { type ImportKinds, METRICS_MAX } from './kinds.ts';
import type { Select } from './stored-times.ts';

/** Rows are compared within a window of this size, in which a row counts as 5 and each of its values as 1. */
const WINDOW_SIZE = 1_500_000;
const STORED_MAX = 100_000;
const USE = /^(?!.*(?:cpu|mem|disk|swap)).*(?:consum|usage|used|verbr[au]|forbru|kulutus)/i;
const NO_METER = /soc\b|batter|capacity|level|tank|remaining|stored|today|daily|yesterday|forecast/i;

type Target = { site: string; report: FileReport; kinds: ImportKinds; units: MetricUnit[] };

const startMs = (row?: TableRow): number => (row ? Number(row.timeNs / 1_000_000n) : Number.NaN);

/** Whether a metric may be a utility's load curve: the mean power of each interval. */
const isLoad = ({ units, metrics, isEndTime }: Table, metric: string): boolean =>
  /^[kM]?W$/.test(units.get(metric) ?? '') && (isEndTime || metrics.length === 1);

export class MeterRows {
  readonly #target: Target;
  /** By device and metric. `shiftMs` leads from a row's timestamp back to the start of its interval. */
  readonly #known = new Map<string, { kind?: NumberKind | undefined; shiftMs: number }>();
  #unchecked: { device: string; metric: string; rows: TableRow[]; stepMs: number }[] = [];

  constructor(target: Target) {
    this.#target = target;
  }

  /** Passes the rows on, and fills `units`. */
  async *read(table: Table, batches: AsyncIterable<Iterable<TableRow>>): AsyncGenerator<Iterable<TableRow>> {
    const needsUnit = table.metrics.some((metric) => (table.units.has(metric) ? !metricOf(metric) : USE.test(metric)));
    const isHeld =
      table.isMetered || table.metrics.some((metric) => isLoad(table, metric)) || this.#target.kinds.given.length > 0;
    if (!isHeld && !needsUnit) return yield* batches;
    let [held, size] = [[] as TableRow[], 0];
    for await (const rows of batches) {
      for (const row of rows) {
        held.push(row);
        size += 5 + Object.keys(row.values).length;
      }
      if (isHeld && size < WINDOW_SIZE) continue;
      yield* this.#settle(table, held);
      [held, size] = [[], 0];
    }
    yield* this.#settle(table, held);
  }

  /** Call it before each write. Throws FILE_INVALID if an amount's interval has stored values that it would not overwrite. */
  async checkStored(select: Select): Promise<void> {
    const { site, report } = this.#target;
    for (const { device, metric, rows, stepMs } of this.#unchecked.splice(0)) {
      const endMs = (row?: TableRow): number => startMs(row) + (row?.lengthMs ?? stepMs);
      const where = `"site" = '${site}' AND "device" = '${device}' AND time > ${startMs(rows[0])}ms AND time < ${endMs(rows.at(-1))}ms`;
      const stored = await select(
        `SELECT ${quoteIdentifier(metric)} FROM "reading" WHERE ${where} LIMIT ${STORED_MAX}`,
      );
      let at = 0;
      for (const timeMs of stored?.values.map(([time]) => Date.parse(String(time))) ?? []) {
        while (startMs(rows[at + 1]) <= timeMs) at++;
        if (timeMs === startMs(rows[at]) || timeMs >= endMs(rows[at])) continue;
        const reason = `${device} has other values of "${metric}" within this interval, and both would be counted`;
        throw report.error(`${reason}; delete those first, or set another --device NAME`, rows[at]?.line);
      }
    }
  }

  *#settle(table: Table, all: TableRow[]): Generator<TableRow[]> {
    this.#unchecked = [];
    const shifts = new Map<TableRow, number>();
    for (const [device, own] of Map.groupBy(all, (row) => row.device)) {
      own.sort((a, b) => Number(a.timeNs - b.timeNs));
      for (const metric of table.metrics) {
        const isMeasurement = metricOf(metric) !== undefined && guessedKindOf(metric) === 'measurement';
        const numeric =
          isMeasurement && !isLoad(table, metric) ? [] : own.filter(({ values }) => typeof values[metric] === 'number');
        const rows = withoutOverlaps(numeric, metric, this.#target.report);
        if (rows.length === 0) continue;
        const gaps = rows.slice(1).map((row, at) => startMs(row) - startMs(rows[at]));
        const medianMs = gaps.sort((a, b) => a - b)[gaps.length >> 1] ?? 0;
        const stepMs = gaps.filter((gap) => gap === medianMs).length * 2 > gaps.length ? medianMs : 0;
        const learn = () => this.#learn(table, device, metric, rows, stepMs);
        const { kind, shiftMs } = getOrCreate(this.#known, `${device} ${metric}`, learn);
        if (kind === 'amount') this.#unchecked.push({ device, metric, rows, stepMs });
        if (shiftMs > 0) for (const row of rows) shifts.set(row, shiftMs);
      }
    }
    for (const [row, shiftMs] of shifts) {
      // A total stays at the time when it was read.
      const isTotal = ([metric]: [string, unknown]) => this.#known.get(`${row.device} ${metric}`)?.kind === 'total';
      for (const [metric, value] of Object.entries(row.values).filter(isTotal)) {
        all.push({ ...row, series: metric, values: { [metric]: value } });
        delete row.values[metric];
      }
      row.timeNs -= BigInt(shiftMs) * 1_000_000n;
    }
    for (let at = 0; at < all.length; at += 1_000)
      yield all.slice(at, at + 1_000).filter(({ values }) => Object.keys(values).length > 0);
  }

  #learn(table: Table, device: string, metric: string, rows: TableRow[], stepMs: number) {
    const { site, report, kinds, units } = this.#target;
    const [unit = '', given] = [table.units.get(metric), kinds.givenFor(metric)];
    const isUse = USE.test(metric) || table.hasIntervals || table.isEndTime;
    const isOpen = !given && !NO_METER.test(metric) && isMeterUnit(unit) && (isUse || unit.endsWith('Wh'));
    const values = rows.map((row) => Number(row.values[metric]));
    const found = isOpen ? kindOf(values, isUse) : undefined;
    if (isOpen && !found && (isUse || !metricOf(metric)))
      report.warn(`"${metric}" may hold meter readings (total) or each interval's use (amount); set --kind KIND`);
    if (!unit && (USE.test(metric) || (isUse && /^val/i.test(metric))))
      report.warn(`"${metric}" has no unit; if it is in kWh, set ${report.option('unit', `"${metric}=kWh"`)}`);
    if (units.length >= METRICS_MAX)
      report.warn(`only ${METRICS_MAX} metrics over all devices get their unit and kind`);
    else if (unit && (found || !metricOf(metric)))
      units.push({ site, device, metric, unit, ...(found && { kind: found }) });
    // Whole days that run from 00:15 to 24:00 are timed at the ends of their intervals.
    const isEnd = () => table.isEndTime || [startMs(rows[0]) - stepMs, startMs(rows.at(-1))].every(table.isMidnight);
    const isPerInterval = (given ?? found) === 'amount' || (!given && isLoad(table, metric) && stepMs >= HOUR_MS / 12);
    const shiftMs = isPerInterval && !table.hasIntervals && stepMs <= HOUR_MS && isEnd() ? stepMs : 0;
    if (shiftMs > 0)
      report.warn('the times were read as the ends of intervals, and each value has the time of its start');
    return { kind: given ?? found, shiftMs };
  }
}

/** Totals never fall, and amounts go up and down by a good part of their size. `isUse`: the headings suggest amounts. */
function kindOf(values: number[], isUse: boolean): NumberKind | undefined {
  const steps = values.slice(1).map((value, at) => value - (values[at] as number));
  const sum = (all: number[]): number => all.reduce((total, each) => total + Math.abs(each), 0);
  const [rises, falls] = [steps.filter((step) => step > 0).length, steps.filter((step) => step < 0).length];
  const isSteady = sum(steps) < sum(values) / 50 && !(isUse && sum(values) < values.length);
  if (rises + falls === 0) return isUse && sum(values) < 100 * values.length ? 'amount' : undefined;
  if (falls === 0) return isSteady || rises >= 24 ? 'total' : undefined;
  // A total that restarts, or that reads 0 now and then, falls far less often than it rises.
  return !isSteady && falls * 4 >= rises && (isUse || falls > 1) ? 'amount' : undefined;
}

/** Of two rows that overlap, removes the metric from the longer one, or else from the earlier. `rows` are in time order. */
function withoutOverlaps(rows: TableRow[], metric: string, report: FileReport): TableRow[] {
  const kept: TableRow[] = [];
  const removed: TableRow[] = [];
  for (const row of rows) {
    const last = kept.at(-1);
    if (!last?.lengthMs || startMs(last) + last.lengthMs <= startMs(row)) kept.push(row);
    else if ((row.lengthMs ?? 0) > last.lengthMs) removed.push(row);
    else removed.push(...kept.splice(-1, 1, row));
  }
  let first = 0;
  for (const row of removed.sort((a, b) => startMs(a) - startMs(b))) {
    while (startMs(kept[first]) < startMs(row)) first++;
    const value = Number(row.values[metric]);
    let rest = value;
    for (let at = first; startMs(kept[at]) < startMs(row) + Number(row.lengthMs); at++)
      rest -= Number(kept[at]?.values[metric]);
    const hint = kept[first]?.lengthMs === row.lengthMs ? '; if the clocks went back, set --time-zone AREA/CITY' : '';
    if (Math.abs(rest) <= Math.abs(value) / 1_000)
      report.warn(`skipped a value that repeats or sums up the rows that it overlaps${hint}`, row.line);
    else report.skip(`a value of "${metric}" that overlaps other rows, and differs from them${hint}`, row.line);
    delete row.values[metric];
    if (Object.values(row.values).every((each) => typeof each === 'string')) row.values = {};
  }
  return kept;
}
