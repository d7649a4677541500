import { MEASUREMENTS, textField } from '../../../core/protocol/index.ts';
import type { MeasurementRecord } from '../catalogue/index.ts';
import type { Field, FieldType } from '../types.ts';

/*
 * In InfluxDB, the first write fixes a field's type. Among readings, the type that gateways write wins instead, so that history from
 * another writer cannot make the store reject live readings.
 */

/**
 * - `widen`: the field is kept as floats. Integers and booleans are stored as the same doubles, so no point is rewritten.
 * - `displace`: the stored field is renamed, and a new one takes its name.
 * - `divert`: the text goes to the existing field `NAME_text`.
 */
export type Resolution = 'widen' | 'displace' | 'divert';

/** How to store a value whose type differs from its field's. Undefined if it must be rejected. */
export function resolveType(measurement: MeasurementRecord, field: Field, type: FieldType): Resolution | undefined {
  if (measurement.name !== MEASUREMENTS.reading || measurement.rollup !== undefined) return undefined;
  const [live, types] = [liveTypeOf(field.name), [field.type, type]];
  if (live === 'float' && types.includes('float') && !types.includes('string')) return 'widen';
  if (type === live) return 'displace';
  return type === 'string' && measurement.fields.get(textField(field.name))?.type === type ? 'divert' : undefined;
}

/** A name for a displaced field that neither the measurement nor the `incoming` line has. */
export function displacedName(
  { fields }: MeasurementRecord,
  { name, type }: Field,
  incoming: readonly string[],
): string {
  for (let number = 1; ; number++) {
    const stem = number === 1 ? name : `${name}_${number}`;
    const wanted = type === 'string' ? textField(stem) : `${stem}_value`;
    if (!fields.has(wanted) && !incoming.includes(wanted)) return wanted;
  }
}

function liveTypeOf(name: string): FieldType {
  if (name === 'seq') return 'integer';
  return name === 'boot' || name === 'tq' || name.endsWith('_text') ? 'string' : 'float';
}
