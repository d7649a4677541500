import type { ParsedLine } from '../../../core/inputs/line-protocol/index.ts';
import { MEASUREMENTS, textField } from '../../../core/protocol/index.ts';
import type { MeasurementRecord } from '../catalogue/index.ts';
import type { Field, FieldType } from '../types.ts';

/*
 * In InfluxDB, the first write fixes a field's type. Among readings, the type that gateways write wins instead, so that history from
 * another writer cannot make the store reject live readings.
 */

/**
 * How to resolve a conflict between the type of an incoming value and the type of its stored field:
 * - `widen`: the field is kept as floats. Integers and booleans are stored as the same doubles, so no point is rewritten.
 * - `displace`: the stored field is renamed, and a new one takes its name.
 * - `divert`: the incoming value, a string, goes to the existing field `NAME_text`.
 */
export type Resolution = 'widen' | 'displace' | 'divert';

/** How to store a value whose type differs from its field's. Undefined if it must be rejected. */
export function resolveType(
  measurement: MeasurementRecord,
  field: Field,
  type: FieldType,
  line: ParsedLine,
): Resolution | undefined {
  if (measurement.name !== MEASUREMENTS.reading) return undefined;
  const [live, types] = [liveTypeOf(field.name), [field.type, type]];
  if (types.includes('float') && types.includes('boolean')) return 'widen';
  // Without a device, this is another program's measurement of the same name.
  if (measurement.rollup !== undefined || !line.key.includes(',device=')) return undefined;
  if (live === 'float' && types.includes('float') && types.includes('integer')) return 'widen';
  // Renaming the field affects every device's queries, so only a live reading may cause it. `tq` identifies one, as only gateways write it.
  if (type === live) return line.names.includes('tq') ? 'displace' : undefined;
  const text = textField(field.name);
  return type === 'string' && measurement.fields.get(text)?.type === type && !line.names.includes(text)
    ? 'divert'
    : undefined;
}

/** The new name of a displaced field: `NAME_text` or `NAME_value`, with a number if that is taken. */
export function displacedName({ name, type }: Omit<Field, 'id'>, taken: readonly string[]): string {
  for (let number = 1; ; number++) {
    const stem = number === 1 ? name : `${name}_${number}`;
    const wanted = type === 'string' ? textField(stem) : `${stem}_value`;
    if (!taken.includes(wanted)) return wanted;
  }
}

function liveTypeOf(name: string): FieldType {
  if (name === 'seq') return 'integer';
  return name === 'boot' || name === 'tq' || name.endsWith('_text') ? 'string' : 'float';
}
