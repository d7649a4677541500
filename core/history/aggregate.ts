import type { MetricSetting } from '../protocol/index.ts';
import { Counter, type CounterOptions, type Sample, type Usage } from './counter.ts';
import type { Periods } from './periods.ts';
import type { TimeRange } from './selection.ts';

/** A rollup, or with a width of 0, readings that lie within one period. */
export interface Summary {
  timeMs: number;
  widthMs: number;
  min: number;
  max: number;
  sum: number;
  count: number;
  last: number;
}

export interface Aggregate extends TimeRange {
  gauge?: Pick<Summary, 'min' | 'max' | 'sum' | 'count'>;
  consumption?: number;
  notes: Set<string>;
}

/** A metric's scale, offset and formula from a time on. */
export type Calibration = MetricSetting & { fromMs: number };

export interface ConsumptionOptions extends Pick<CounterOptions, 'dayStartMs'> {
  /** Oldest first. */
  calibrations?: readonly Calibration[] | undefined;
}

type Pages = AsyncIterable<Summary[]>;

/** The periods that have readings. A rollup that straddles periods goes to the first. */
export async function* gaugeAggregates(pages: Pages, periods: Periods, range: TimeRange): AsyncGenerator<Aggregate> {
  let open: Required<Omit<Aggregate, 'consumption'>> | undefined;
  for await (const page of pages) {
    for (const { timeMs, widthMs, min, max, sum, count } of page) {
      if (timeMs < range.fromMs) continue;
      if (open === undefined || timeMs >= open.toMs) {
        if (open !== undefined) yield open;
        open = { ...periods.at(timeMs), gauge: { min, max, sum: 0, count: 0 }, notes: new Set() };
      }
      const { gauge } = open;
      open.gauge = {
        min: Math.min(min, gauge.min),
        max: Math.max(max, gauge.max),
        sum: gauge.sum + sum,
        count: gauge.count + count,
      };
      if (timeMs + widthMs > open.toMs) open.notes.add('estimated');
    }
  }
  if (open !== undefined) yield open;
}

/** Consumption in each period of the range that lies between two readings. `pages` should extend beyond the range on both sides. */
export async function* counterAggregates(
  pages: Pages,
  periods: Periods,
  range: TimeRange,
  { dayStartMs, calibrations = [] }: ConsumptionOptions = {},
): AsyncGenerator<Aggregate> {
  const scale = calibrations.at(-1)?.scale ?? 1;
  let open: (Aggregate & { consumption: number }) | undefined;
  let untilMs = Number.NEGATIVE_INFINITY;
  for await (const usages of usagesOf(pages, calibrations, { dayStartMs, scale })) {
    for (const { fromMs, toMs, amount, event } of usages) {
      untilMs = toMs;
      if (toMs < range.fromMs || (toMs === fromMs && amount === 0)) continue;
      // Like a stored value, a past period keeps the scale of its time.
      const factor = Math.abs((calibrationAt(calibrations, toMs)?.scale ?? 1) / scale);
      const endMs = Math.min(Math.max(toMs, fromMs + 1), range.toMs);
      for (let atMs = Math.max(fromMs, range.fromMs); atMs < endMs; atMs = open.toMs) {
        if (open === undefined || atMs >= open.toMs) {
          if (open !== undefined) yield open;
          const period = periods.at(atMs);
          open = { ...period, consumption: 0, notes: new Set(atMs > period.fromMs ? ['partial'] : []) };
        }
        const share = toMs === fromMs ? 1 : (Math.min(toMs, open.toMs) - atMs) / (toMs - fromMs);
        open.consumption += amount * share * factor;
        if (factor !== 1 && amount > 0) open.notes.add('old-scale');
        if (event !== undefined) open.notes.add(event);
        if (share < 1 && amount > 0 && toMs - fromMs > (open.toMs - open.fromMs) / 4) open.notes.add('estimated');
      }
    }
    if (untilMs > range.toMs) break;
  }
  if (open !== undefined && untilMs < open.toMs) open.notes.add('partial');
  if (open !== undefined) yield open;
}

const calibrationAt = (all: readonly Calibration[], timeMs: number): Calibration | undefined =>
  all.findLast(({ fromMs }) => fromMs <= timeMs);

/** Counts the meter's own register at the present scale, so that a change of calibration is not taken for consumption. */
async function* usagesOf(pages: Pages, all: readonly Calibration[], options: CounterOptions): AsyncGenerator<Usage[]> {
  const usages: Usage[] = [];
  const start = (): Counter => new Counter((usage) => usages.push(usage), options);
  let [counter, lastMs] = [start(), Number.NEGATIVE_INFINITY];
  for await (const page of pages) {
    for (const summary of page) {
      const calibration = calibrationAt(all, summary.timeMs);
      // A rollup that spans a change mixes both calibrations.
      if (summary.widthMs > 0 && calibration !== calibrationAt(all, summary.timeMs + summary.widthMs - 1)) continue;
      const { scale = 1, offset = 0, formula } = calibration ?? {};
      if ((calibrationAt(all, lastMs)?.formula ?? formula) !== formula) {
        counter.end();
        counter = start();
        usages.push({ fromMs: lastMs, toMs: summary.timeMs, amount: 0, event: 'jump' });
      }
      for (const { timeMs, value } of samplesOf(summary)) {
        counter.add({ timeMs, value: (value - offset) * ((options.scale ?? 1) / scale) });
        lastMs = timeMs;
      }
    }
    yield usages.splice(0);
  }
  counter.end();
  yield usages;
}

/** The readings that a rollup implies, taken to be evenly spaced. If the last is near the minimum, the counter fell within it. */
function samplesOf({ timeMs, widthMs, min, max, last, count }: Summary): Sample[] {
  if (count <= 1) return [{ timeMs, value: last }];
  const values = max - last > last - min ? [max, min, last] : last === max ? [min, last] : [min, max, last];
  const stepMs = (widthMs - widthMs / count) / (values.length - 1);
  return values.map((value, at) => ({ timeMs: timeMs + at * stepMs, value }));
}
