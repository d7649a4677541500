import { addIssue } from './fields.ts';
import { fieldName } from './names.ts';
import type { NormalReading } from './types.ts';
import { convertBetween, isConvertible } from './units.ts';

/**
 * Keeps each field in the unit that it was first stored in. A value in another unit is converted, and one of another quantity gets its own
 * field. The issue also keeps such messages from the cached decoding plans, which would skip this step.
 */
export function keepFirstUnits(reading: NormalReading, firstUnitOf: (field: string) => string | undefined): void {
  const { metrics, units = {}, roles } = reading;
  for (const [field, unit] of Object.entries(units)) {
    const [first, value] = [firstUnitOf(field) ?? unit, metrics[field]];
    if (first === unit || typeof value !== 'number') continue;
    const converted = convertBetween(value, unit, first);
    if (converted !== undefined) {
      [metrics[field], units[field]] = [converted, first];
      if (convertBetween(1, unit, first) !== 1)
        addIssue(reading, field, `is sent in ${unit}, and converted to ${first}`);
    } else if (isConvertible(first) && isConvertible(unit)) {
      const name = fieldName(`${field} (${unit})`);
      for (const table of [metrics, units, roles ?? {}] as Record<string, unknown>[]) {
        if (Object.hasOwn(table, field)) table[name] = table[field];
        delete table[field];
      }
      addIssue(reading, field, `changed from ${first} to ${unit}, so it continues as ${name}`);
    } else addIssue(reading, field, `changed from ${first} to ${unit}, and is not converted`);
  }
}
