/**
 * What a battery's past values show about it. One value is not enough: 3 may be volts or percent, and 3.2 V is a new coin cell or
 * a flat lithium-ion one. `lithium` is a cell of 3.6 V, and `pack` may be several cells.
 */
export type BatteryScale = 'percent' | 'volts' | 'lithium' | 'lithium-ion' | 'pack';

/** The voltage of one or two cells lies strictly between these. */
const CELL_VOLTS = { min: 1, max: 4.5 };
/** A higher voltage means a lithium-ion cell, since even a new 3.6 V primary cell stays below it. */
const LITHIUM_ION_VOLTS = 3.8;
/** A higher voltage means a 3.6 V cell, since even a new 3 V battery stays below it. */
const LITHIUM_VOLTS = 3.5;
/** The voltages of batteries of up to 12 V, of 24 V and of 48 V. */
const isPackVolts = (value: number): boolean =>
  (value >= CELL_VOLTS.max && value < 15) || (value > 21 && value < 30) || (value > 42 && value < 59);
/** A higher whole number is a percentage, unless it may be a 12 V battery's voltage or follows a pack's. */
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
  if (isBare && isPackVolts(value) && (known ?? 'pack') === 'pack') {
    if (!Number.isInteger(value)) return 'pack';
    if (known || value < 15) return known;
  }
  if (isBare && value > PERCENT_MIN && value <= 100) return 'percent';
  const volts = value > 500 ? value / 1_000 : value;
  if (volts <= CELL_VOLTS.min || volts >= CELL_VOLTS.max || (isBare && Number.isInteger(value) && value === volts))
    return known;
  if (volts >= LITHIUM_ION_VOLTS || known === 'lithium-ion') return 'lithium-ion';
  return volts >= LITHIUM_VOLTS ? 'lithium' : (known ?? (isBare ? 'volts' : undefined));
}
