import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import {
  addIssue,
  convertBetween,
  fieldName,
  isConvertible,
  type MetricSetting,
  type NormalReading,
} from '../../../core/protocol/index.ts';

/**
 * Keeps each field in the unit that the owner set, or else in the one that it was first stored in. A value in another unit is converted, and
 * one of another quantity gets its own field. The issue also keeps such messages from the cached decoding plans, which would skip this step.
 * A value that is still in the first unit stays as it is, like the field's history.
 */
export function keepFirstUnits(
  reading: NormalReading,
  device: string,
  firstUnitOf: (field: string) => string | undefined,
  settingOf: (field: string) => MetricSetting | undefined,
): void {
  const { metrics, units = {}, roles } = reading;
  for (const [field, unit] of Object.entries(units)) {
    const [first, value] = [firstUnitOf(field), metrics[field]];
    if (first === unit || typeof value !== 'number') continue;
    const kept = rawUnitOf(first ?? unit, settingOf(field));
    if (kept === unit) continue;
    const converted = convertBetween(value, unit, kept);
    const report = (reason: string): void =>
      addIssue(
        reading,
        field,
        `${reason}. If ${kept} is wrong: lattice metric set ${device} ${shellQuote(field)} --unit ${shellQuote(unit)}`,
      );
    if (converted !== undefined) {
      [metrics[field], units[field]] = [converted, kept];
      if (convertBetween(1, unit, kept) !== 1) report(`is sent in ${unit}, and converted to ${kept}`);
    } else if (isConvertible(kept) && isConvertible(unit)) {
      const name = fieldName(`${field} (${unit})`);
      for (const table of [metrics, units, roles ?? {}] as Record<string, unknown>[]) {
        if (Object.hasOwn(table, field)) table[name] = table[field];
        delete table[field];
      }
      report(`changed from ${kept} to ${unit}, so it continues as ${name}`);
    } else addIssue(reading, field, `changed from ${kept} to ${unit}, and is not converted`);
  }
}

/** The unit of a field's values before their calibration. That is the unit that was set, unless the scale converts to it. */
function rawUnitOf(first: string, { unit = first, scale = 1 }: MetricSetting = {}): string {
  const factor = convertBetween(1, first, unit) ?? scale;
  return scale === 1 || Math.abs(scale - 1) < Math.abs(scale - factor) ? unit : first;
}
