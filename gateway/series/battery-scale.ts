/**
 * What a battery's past values show about it. One value is not enough: 3 may be volts or percent, and 3.2 V is a new coin cell or
 * a flat lithium-ion one.
 */
export type BatteryScale = 'percent' | 'volts' | 'lithium-ion';

/** The voltage of one or two cells lies strictly between these. */
const CELL_VOLTS = { min: 1, max: 4.5 };
/** A higher voltage means a lithium-ion cell, since even a new 3.6 V primary cell stays below it. */
const LITHIUM_ION_VOLTS = 3.8;
/** A higher value must be a percentage, since it exceeds even the voltage of a USB charger. */
const PERCENT_MIN = 6;

/** Whether a field's name leaves open if it is in percent or in volts. */
export function isBareBattery(field: string): boolean {
  return /(?<!v_?)bat(?:t|tery)?(?:_?level)?[_\d]*$/i.test(field);
}

export function mayBeBattery(field: string): boolean {
  return /bat|^(?:voltage|vdd)$/i.test(field);
}

/** A battery's scale after one more value. */
export function nextScale(known: BatteryScale | undefined, field: string, value: unknown): BatteryScale | undefined {
  if (typeof value !== 'number' || known === 'percent') return known;
  const isBare = isBareBattery(field);
  if (isBare && value > PERCENT_MIN && value <= 100) return 'percent';
  const volts = value > 500 ? value / 1_000 : value;
  if (volts <= CELL_VOLTS.min || volts >= CELL_VOLTS.max || (isBare && Number.isInteger(value) && value === volts))
    return known;
  return volts >= LITHIUM_ION_VOLTS ? 'lithium-ion' : (known ?? (isBare ? 'volts' : undefined));
}
