import { type DisplayUnit, displayUnit, type UnitSystem } from '../../../core/units/display.ts';
import type { DeviceRow } from '../model/types.ts';

/** A board's choice holds only at the address at which it was shown. */
export const chosenUnits: { user?: UnitSystem | undefined; board?: { url: string; units: UnitSystem | undefined } } =
  {};

export function unitSystem(): UnitSystem {
  const { board, user = 'metric' } = chosenUnits;
  return board?.units && board.url === location.pathname ? board.units : user;
}

export function display(metric: string, unit?: string): DisplayUnit {
  // Looking up a metric named `constructor` in an object of units returns a function.
  return displayUnit(unitSystem(), metric, typeof unit === 'string' ? unit : '');
}

/** A metric's unit for `display`, `shown` and the charts. It may have a mark, so it is not for printing. */
export function unitIn(row: Pick<DeviceRow, 'units' | 'markedUnits'> | undefined, metric: string): string | undefined {
  return [row?.markedUnits, row?.units].find((units) => units && Object.hasOwn(units, metric))?.[metric];
}
