/* What a chart covers, and in which unit. Its totals and its download use the same functions, so that their figures are equal. */

import { DAY_MS } from '../../../../core/base/time/units.ts';
import type { ExportRow } from '../../../../core/history/events.ts';
import type { ExportRequest } from '../../../../core/history/export.ts';
import { displayUnit, MARKS } from '../../../../core/protocol/units/display.ts';

/** Either the last `spanMs` up to now, or a fixed range in wall ms, which excludes `toMs`. */
export type TimeRange = { spanMs: number } | Bounds;
export type Bounds = { fromMs: number; toMs: number };

/** The first period that gives at most this many bars is used. */
const BARS_MAX = 65;
const PERIODS = [
  { every: '5m', name: '5 minutes', widthMs: 300_000, style: { timeStyle: 'short' } },
  { every: '1h', name: 'hour', widthMs: 3_600_000, style: { weekday: 'short', hour: '2-digit', minute: '2-digit' } },
  { every: '1d', name: 'day', widthMs: DAY_MS, style: { day: 'numeric', month: 'short' } },
  { every: '1mo', name: 'month', widthMs: (365 * DAY_MS) / 12, style: { month: 'short', year: 'numeric' } },
] as const;
/** The positions in a row of an export: a reading's, and a period's. `amounts` are differences of values. */
const CELLS = {
  raw: { unit: 4, values: [3], amounts: [] },
  period: { unit: 8, values: [3, 4, 5], amounts: [7, 10, 11] },
};

/** A counter's bars. Up to now they are `count` whole periods, so 7 days are today and the 6 before. A fixed range cuts its first and last. */
export function barsOf(range: TimeRange) {
  const spanMs = 'spanMs' in range ? range.spanMs : range.toMs - range.fromMs;
  const period = PERIODS.find((each) => spanMs / each.widthMs <= BARS_MAX) ?? PERIODS[3];
  const count = Math.max(1, Math.round(spanMs / period.widthMs));
  const query = { every: period.every, clip: true, ...('spanMs' in range && { count }) };
  return { ...period, query, shiftMs: Math.round(count * period.widthMs) };
}

/** The part of an export's request that covers the same time as the chart. `bounds` are those of `range` at present. */
export function coverOf(range: TimeRange, { fromMs, toMs }: Bounds, isCounter = false): ExportRequest {
  const { every, count } = barsOf(range).query;
  const last = isCounter && count ? { count, every } : undefined;
  return {
    from: new Date(fromMs).toISOString(),
    to: new Date(toMs).toISOString(),
    clip: true,
    last,
    counter: isCounter || undefined,
  };
}

/**
 * Converts a row of an export to US units, as a chart does that was given `chartUnit`. It adds the stored unit of a converted row, with
 * which an import converts it back.
 */
export function inUsUnits(row: ExportRow, chartUnit: string | undefined): ExportRow {
  const cells = row.length > 5 ? CELLS.period : CELLS.raw;
  const own = String(row[cells.unit]);
  // The chart's unit has the mark of a difference, but a hub may have earlier rows in another unit.
  const stored = chartUnit?.slice(1) === own && Object.values(MARKS).includes(chartUnit.charAt(0)) ? chartUnit : own;
  const shown = displayUnit('us', '', stored);
  if (shown.difference.show(1) === 1) return [...row, ''];
  const converted: ExportRow = [...row, stored];
  converted[cells.unit] = shown.symbol;
  for (const at of [...cells.values, ...cells.amounts]) {
    const [value, { show }] = [row[at], cells.values.includes(at) ? shown : shown.difference];
    if (typeof value === 'number') converted[at] = show(value);
  }
  return converted;
}
