// biome-ignore-all lint/style/noRestrictedGlobals: parses and formats timestamps, and reads no clock.
/* Finds out whether a meter's column holds totals or amounts, and sees to it that no time is counted twice. */

import { DAY_MS, HOUR_MS } from '../base/time/units.ts';
import type { FileReport, Table, TableRow } from '../inputs/data-files/index.ts';
import { quantityOf } from '../inputs/data-files/quantities.ts';
import { isMeterUnit, type MetricUnit } from '../inputs/data-files/units.ts';
import { guessedKindOf, type NumberKind } from '../protocol/devices/number-kinds.ts';
import { metricOf } from '../protocol/index.ts';
import { type ImportKinds, METRICS_MAX } from './kinds.ts';
import { type Bucket, compare, type Interval, runningSince, type StoredHistory } from './stored-history.ts';

/** Rows are compared within a window of this size, in which a row counts as 5 and each of its values as 1. */
const WINDOW_SIZE = 1_500_000;
/** Covers three quarterly values. */
const LOOK_BACK_MS = 280 * DAY_MS;
const ALL_TIME: [number, number] = [0, Date.UTC(2100, 0)];
const USE = /^(?!.*(?:cpu|mem|disk|swap)).*(?:consum|usage|used|verbr[au]|forbru|kulutus)/i;
const NO_METER = /soc\b|batter|capacity|level|tank|remaining|stored|today|daily|yesterday|forecast/i;

export type MeterOptions = {
  times?: 'start' | 'end' | undefined;
  keepNames?: boolean | undefined;
  oneSeries?: boolean | undefined;
};
type Target = { site: string; report: FileReport; kinds: ImportKinds; units: MetricUnit[]; options: MeterOptions };
/** A device's metric with a value for each interval. `stepMs` is 0 if the rows are irregular. */
type Series = {
  metric: string;
  rows: TableRow[];
  stepMs: number;
  isAmount: boolean;
  buckets: Bucket[];
  name?: string | undefined;
};

const startMs = (row?: TableRow): number => (row ? Number(row.timeNs / 1_000_000n) : Number.NaN);

/** Whether a metric may be a utility's load curve: the mean power of each interval. */
const isLoad = ({ units, metrics, isEndTime }: Table, metric: string): boolean =>
  /^[kM]?W$/.test(units.get(metric) ?? '') && (isEndTime || metrics.length === 1);

export class MeterRows {
  readonly #target: Target;
  /** By device and metric. */
  readonly #kinds = new Map<string, NumberKind | undefined>();
  /** By device: whether its timestamps are the ends of intervals. */
  readonly #isEnd = new Map<string, boolean>();
  /** Set it before the first row is read, to compare the rows with the site's history. */
  stored: StoredHistory | undefined;

  constructor(target: Target) {
    this.#target = target;
  }

  /** Passes the rows on, and fills `units`. Throws FILE_INVALID if they would be added to stored amounts of the same time. */
  async *read(table: Table, batches: AsyncIterable<Iterable<TableRow>>): AsyncGenerator<Iterable<TableRow>> {
    const needsUnit = table.metrics.some((metric) => table.units.has(metric) && !metricOf(metric));
    const isHeld =
      this.#target.options.times ||
      table.isMetered ||
      table.metrics.some((metric) => isLoad(table, metric) || USE.test(metric)) ||
      this.#target.kinds.given.length > 0;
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

  /**
   * A device may have the history of `Current phase A` under `phase.current`, with the letter taken for a unit. Returns the stored names
   * of that kind, so that later files continue them.
   */
  async formerNames({ metrics }: Table, device: string): Promise<Map<string, string>> {
    const { site, report, options } = this.#target;
    const has = async (metric: string) => (await this.stored?.(site, device, metric, ALL_TIME, 1))?.buckets[0];
    const names = new Map<string, string>();
    for (const column of options.keepNames ? [] : report.mapping) {
      const { from, to } = column;
      const former = from === to && /[ _][AC]$/.test(to) && quantityOf(to.replace(/.(.)$/, ' ($1)'))?.metric;
      if (!former || metrics.includes(former) || !(await has(former)) || (await has(to))) continue;
      report.warn(
        `"${from}" continues the stored metric ${former}; to keep it apart, set ${report.option('keepNames')}`,
      );
      names.set(to, former);
      column.to = former;
    }
    return names;
  }

  async *#settle(table: Table, all: TableRow[]): AsyncGenerator<TableRow[]> {
    const {
      site,
      report,
      kinds,
      options: { times, oneSeries },
    } = this.#target;
    const shifts = new Map<TableRow, number>();
    for (const [device, own] of Map.groupBy(all, (row) => row.device)) {
      own.sort((a, b) => Number(a.timeNs - b.timeNs));
      const series: Series[] = [];
      for (const metric of table.metrics) {
        const isMeasurement = metricOf(metric) !== undefined && guessedKindOf(metric) === 'measurement';
        const numeric =
          isMeasurement && !isLoad(table, metric) ? [] : own.filter(({ values }) => typeof values[metric] === 'number');
        // Rows of other things, such as jobs or rolling means, may well overlap.
        const isMeter = isMeterUnit(table.units.get(metric) ?? '') || USE.test(metric) || kinds.givenFor(metric);
        let rows = isMeter || isSuccessive(numeric) ? withoutOverlaps(numeric, metric, report) : numeric;
        if (rows.length === 0) continue;
        const gaps = rows.slice(1).map((row, at) => startMs(row) - startMs(rows[at]));
        const medianMs = gaps.sort((a, b) => a - b)[gaps.length >> 1] ?? 0;
        const stepMs = gaps.filter((gap) => gap === medianMs).length * 2 > gaps.length ? medianMs : 0;
        const key = `${device} ${metric}`;
        if (!this.#kinds.has(key)) this.#kinds.set(key, this.#learn(table, device, metric, rows));
        const isAmount = this.#kinds.get(key) === 'amount';
        if (isAmount && !oneSeries && stepMs >= HOUR_MS / 12) rows = withoutRepeats(rows, metric, report);
        const isCurve = !this.#kinds.get(key) && isLoad(table, metric) && stepMs >= HOUR_MS / 12;
        if (!isAmount && !isCurve && !(times && !this.#kinds.get(key))) continue;
        const range: [number, number] = [
          startMs(rows[0]) - stepMs,
          startMs(rows.at(-1)) + (rows.at(-1)?.lengthMs ?? stepMs),
        ];
        series.push({
          metric,
          rows,
          stepMs,
          isAmount,
          buckets: [],
          ...(await this.stored?.(site, device, metric, range)),
        });
      }
      if (series.length === 0) continue;
      const isEnd =
        !table.hasIntervals && this.#isEnd.getOrInsertComputed(device, () => this.#readsEnds(table, series));
      for (const each of series) {
        const intervals = intervalsOf(each, isEnd);
        const { overlapping, kept } = compare(intervals, each.isAmount ? each.buckets : []);
        const first = intervals[0] as Interval;
        const earlier = each.isAmount
          ? await this.stored?.(site, device, each.metric, [first.atMs - LOOK_BACK_MS, first.atMs], -3)
          : undefined;
        const sinceMs = runningSince(earlier?.buckets ?? [], first);
        const overlaps = overlapping > 0 || sinceMs !== undefined;
        if (overlaps && !table.units.has(each.metric) && !this.#target.kinds.givenFor(each.metric))
          report.warn(`other values of "${each.metric}" are stored for this period; as amounts, both would be counted`);
        else if (overlaps) throw this.#refusal(each, isEnd, 'for intervals that overlap these', sinceMs);
        if (kept > 0)
          report.warn(
            `some stored values of "${each.metric}" differ, and stay, since only their rollups are left; delete them first`,
          );
        if (shiftOf(each, isEnd) === 0) continue;
        // A row whose amount is missing moves too, or the next one would land on its time.
        for (const row of own)
          if (row.series === each.rows[0]?.series && !shifts.has(row)) shifts.set(row, each.stepMs);
        for (const row of each.rows) shifts.set(row, each.stepMs);
      }
    }
    for (const [row, shiftMs] of shifts) {
      // A total stays at the time when it was read.
      const isTotal = ([metric]: [string, unknown]) =>
        (this.#kinds.get(`${row.device} ${metric}`) ?? 'amount') !== 'amount';
      for (const [metric, value] of Object.entries(row.values).filter(isTotal)) {
        all.push({ ...row, series: metric, values: { [metric]: value } });
        delete row.values[metric];
      }
      row.timeNs -= BigInt(shiftMs) * 1_000_000n;
    }
    for (let at = 0; at < all.length; at += 1_000)
      yield all.slice(at, at + 1_000).filter(({ values }) => Object.keys(values).length > 0);
  }

  /** Decides whether a device's timestamps are the ends of its intervals, and says so. */
  #readsEnds(table: Table, series: Series[]): boolean {
    const {
      report,
      options: { times },
    } = this.#target;
    const short = series.filter((each) => shiftOf(each, true) > 0);
    if (times === 'end' && short.length < series.length)
      throw report.error(
        `the rows must be evenly spaced, and at most an hour apart, for ${report.option('times')}`,
        undefined,
        'times',
      );
    if (table.isEndTime && short.length < series.length)
      report.warn('amounts that are uneven or over an hour apart count from their timestamp on, although it is an end');
    if (short.length === 0) return false;
    // Whole days that run from 00:15 to 24:00 are timed at the ends of their intervals.
    const isWhole = ({ rows, stepMs }: Series) =>
      [startMs(rows[0]) - stepMs, startMs(rows.at(-1))].every(table.isMidnight);
    const wanted = times ? times === 'end' : table.isEndTime || short.some(isWhole);
    // Stored values that fit only the other reading were imported that way. Mixing the two would repeat or overwrite an interval.
    const misfit = series.find((each) => {
      const match = (isEnd: boolean) => compare(intervalsOf(each, isEnd), each.buckets);
      const [own, other] = [match(wanted), match(!wanted)];
      return other.changed * 10 < own.changed && (other.same > 1 || (wanted && !times));
    });
    if (misfit && times) throw this.#refusal(misfit, !wanted, 'whose times were read the other way');
    const isEnd = misfit ? !wanted : wanted;
    const [read, other] = isEnd ? ['end', 'start'] : ['start', 'end'];
    if (!times)
      report.warn(
        `the times were read as the ${read}s of intervals${misfit ? ', like those already stored' : ''}; if they are the ${other}s, set ${report.option('times', other)}`,
      );
    return isEnd;
  }

  #refusal(series: Series, isEnd: boolean, which: string, sinceMs?: number): Error {
    const { name, metric } = series;
    const intervals = intervalsOf(series, isEnd);
    const [first, last] = [intervals[0], intervals.at(-1)] as [Interval, Interval];
    const [from, to] = [sinceMs ?? first.atMs, last.atMs + last.lengthMs].map((ms) => new Date(ms).toISOString());
    return this.#target.report.error(
      `${name} has values of "${metric}" ${which}, and both would be counted; delete those from ${from} to ${to} first, or set another ${this.#target.report.option('device', 'NAME')}`,
      undefined,
      'device',
    );
  }

  #learn(table: Table, device: string, metric: string, rows: TableRow[]): NumberKind | undefined {
    const { site, report, kinds, units } = this.#target;
    const [unit = '', given] = [table.units.get(metric), kinds.givenFor(metric)];
    const isUse = USE.test(metric) || table.hasIntervals || table.isEndTime;
    const isOpen = !given && !NO_METER.test(metric) && isMeterUnit(unit) && (isUse || unit.endsWith('Wh'));
    const values = rows.map((row) => Number(row.values[metric]));
    const seen = isOpen ? kindOf(values, isUse) : undefined;
    // A few bills may happen to rise slightly.
    const found = seen === 'total' && USE.test(metric) && table.hasIntervals && rows.length <= 12 ? undefined : seen;
    if (isOpen && !found && (isUse || !metricOf(metric)))
      report.warn(
        `"${metric}" may hold meter readings (total) or each interval's use (amount); set ${report.option('kind', 'KIND')}`,
      );
    const lacksUnit = !unit && (USE.test(metric) || (isUse && /^val/i.test(metric)));
    if (lacksUnit)
      report.warn(`"${metric}" has no unit; if it is in kWh, set ${report.option('unit', `"${metric}=kWh"`)}`);
    if (units.length >= METRICS_MAX)
      report.warn(`only ${METRICS_MAX} metrics over all devices get their unit and kind`);
    else if (unit && (found || !metricOf(metric)))
      units.push({ site, device, metric, unit, ...(found && { kind: found }) });
    // A column without a unit gets no setting, but is timed as it will be once its unit is given.
    const likely = unit || NO_METER.test(metric) ? undefined : kindOf(values, isUse);
    return given ?? found ?? (likely === 'total' || lacksUnit ? likely : undefined);
  }
}

/** The time from the start of a row's interval to its timestamp. Longer intervals are not moved, since days differ in length. */
const shiftOf = ({ stepMs }: Series, isEnd: boolean): number => (isEnd && stepMs <= HOUR_MS ? stepMs : 0);

function intervalsOf(series: Series, isEnd: boolean): Interval[] {
  const { metric, rows, stepMs } = series;
  return rows.map((row) => ({
    atMs: startMs(row) - shiftOf(series, isEnd),
    lengthMs: row.lengthMs ?? stepMs,
    value: Number(row.values[metric]),
  }));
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

/** Whether many rows end about where the next begins, as a utility's do. `rows` are in time order. */
function isSuccessive(rows: TableRow[]): boolean {
  const meets = (row: TableRow, at: number): boolean =>
    Math.abs((startMs(rows[at + 1]) - startMs(row)) / Number(row.lengthMs) - 1) < 0.1;
  return rows.filter(meets).length * 3 >= rows.length;
}

function remove(row: TableRow, metric: string): void {
  delete row.values[metric];
  if (Object.values(row.values).every((each) => typeof each === 'string')) row.values = {};
}

/** Of rows with the same time and amount, keeps the first. Throws FILE_INVALID if they differ, since either may be a correction or a sum. */
function withoutRepeats(rows: TableRow[], metric: string, report: FileReport): TableRow[] {
  const kept: TableRow[] = [];
  for (const row of rows) {
    const last = kept.at(-1);
    if (last?.timeNs !== row.timeNs) kept.push(row);
    else if (last.values[metric] === row.values[metric]) {
      report.warn('a row that repeats an earlier one was stored once', row.line);
      remove(row, metric);
    } else
      throw report.error(
        `"${metric}" has another amount for this time in line ${last.line}; remove one, set ${report.option('timeZone', 'AREA/CITY')} if the clocks went back, or ${report.option('oneSeries')} to count both`,
        row.line,
        'timeZone',
        'oneSeries',
      );
  }
  return kept;
}

/**
 * Of two rows that overlap, removes the metric from the longer one, or else from the earlier. A row without an end, such as a total,
 * counts as the longer. `rows` are in time order.
 */
function withoutOverlaps(rows: TableRow[], metric: string, report: FileReport): TableRow[] {
  const kept: TableRow[] = [];
  const removed: TableRow[] = [];
  const lengthOf = ({ lengthMs }: TableRow): number => lengthMs ?? Number.POSITIVE_INFINITY;
  for (const row of rows) {
    const last = kept.at(-1);
    if (!last || startMs(last) + (last.lengthMs ?? Math.sign(row.lengthMs ?? 0)) <= startMs(row)) kept.push(row);
    else if (lengthOf(row) > lengthOf(last)) removed.push(row);
    else removed.push(...kept.splice(-1, 1, row));
  }
  let first = 0;
  for (const row of removed.sort((a, b) => startMs(a) - startMs(b))) {
    while (startMs(kept[first]) < startMs(row)) first++;
    const value = Number(row.values[metric]);
    let rest = value;
    for (let at = first; startMs(kept[at]) < startMs(row) + lengthOf(row); at++)
      rest -= Number(kept[at]?.values[metric]);
    const hint =
      kept[first]?.lengthMs === row.lengthMs
        ? `; if the clocks went back, set ${report.option('timeZone', 'AREA/CITY')}`
        : '';
    if (Math.abs(rest) <= Math.abs(value) / 1_000)
      report.warn(`skipped a value that repeats or sums up the rows that it overlaps${hint}`, row.line);
    else report.skip(`a value of "${metric}" that overlaps other rows, and differs from them${hint}`, row.line);
    remove(row, metric);
  }
  return kept;
}
