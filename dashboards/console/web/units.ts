import type { MetricView } from '../../../core/operations/metrics.ts';
import { type DisplayUnit, displayUnit, type UnitSystem } from '../../../core/protocol/units/display.ts';
import { metricLabel } from '../../../core/protocol/wording/words.ts';
import type { DeviceRow } from '../model/types.ts';

type Choice = UnitSystem | null | undefined;

/** The unit systems chosen by the user, the site and a board. A board's choice applies only at that board's URL path. */
export const chosenUnits: { own?: Choice; site?: Choice; board?: { path: string; units: Choice } } = {};

export function unitSystem(): UnitSystem {
  const { board, own, site } = chosenUnits;
  return (board && board.path === location.pathname && board.units) || own || site || 'metric';
}

export function display(metric: string, unit?: string): DisplayUnit {
  // `unit` may not be a string: a caller that reads `units[metric]` for a metric named `constructor` gets an inherited function.
  return displayUnit(unitSystem(), metric, typeof unit === 'string' ? unit : '');
}

export const displayOf = ({ metric, unit, markedUnit }: MetricView): DisplayUnit => display(metric, markedUnit ?? unit);

/**
 * A metric's unit, to pass to `display`, `shown` and the charts. Do not print it: it may have a prefix that controls conversion, as in
 * `Δ°C` for a temperature difference or `?°C` for a possible one.
 */
export function unitIn(row: Pick<DeviceRow, 'units' | 'markedUnits'> | undefined, metric: string): string | undefined {
  return [row?.markedUnits, row?.units].find((units) => units && Object.hasOwn(units, metric))?.[metric];
}

export function labelIn(row: DeviceRow | undefined, metric: string): string {
  return row?.labels && Object.hasOwn(row.labels, metric) ? row.labels[metric]! : metricLabel(metric);
}
