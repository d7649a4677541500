import { LatticeError } from '../errors/index.ts';
import { type FieldRole, fieldName, PAYLOAD_LIMITS } from '../protocol/index.ts';
import type { Report } from './decoder.ts';

export interface Field {
  /** As the device names it; nested names are joined with dots. */
  source: string;
  /** The stored name, unless another field of the message wants it too. Default: `source`. */
  name?: string | undefined;
  value: unknown;
  unit?: string | undefined;
  /** Default: guessed from the stored name. */
  role?: FieldRole | undefined;
  /** A string is stored whole, even if it reads as a number or as on/off. */
  isText?: true | undefined;
}

/** A vendor's field names with our name and the vendor's unit. */
export type Quantities = ReadonlyMap<string, readonly [name: string, unit?: string]>;

export function quantities(table: Record<string, readonly [name: string, unit?: string]>): Quantities {
  return new Map(Object.entries(table));
}

/** Appends the leaves of a JSON tree to `leaves`. Throws READING_TOO_LARGE. */
export function leavesOf(value: unknown, source = '', leaves: Field[] = [], depth = 0): Field[] {
  if (typeof value !== 'object' || value === null) {
    if (value !== undefined) leaves.push({ source, value });
    return leaves;
  }
  if (depth >= PAYLOAD_LIMITS.depthMax) {
    throw new LatticeError('READING_TOO_LARGE', `The payload is nested over ${PAYLOAD_LIMITS.depthMax} levels deep.`);
  }
  const prefix = source === '' ? '' : `${fieldName(source)}.`;
  for (const [key, child] of Object.entries(value)) leavesOf(child, prefix + key, leaves, depth + 1);
  return leaves;
}

export function mapFields(fields: readonly Field[], table: Quantities): Field[] {
  return fields.map((field) => {
    const known = table.get(field.source);
    return known === undefined ? field : { ...field, name: known[0], unit: known[1] };
  });
}

/** One report, or none without fields or issues. Fields that compete for a name keep their source names. */
export function reportOf(report: Report, fields: readonly Field[]): Report[] {
  if (fields.length === 0 && !report.issues?.length) return [];
  const claims = new Map<string, number>();
  for (const { source, name = source } of fields) claims.set(name, (claims.get(name) ?? 0) + 1);
  const values: Record<string, unknown> = Object.create(null);
  const units: Record<string, string> = Object.create(null);
  const marks: Pick<Report, 'roles' | 'textNames'> = {};
  let copies = 1;
  for (const { source, name = source, value, unit, role, isText } of fields) {
    let stored = claims.get(name) === 1 ? name : source;
    while (stored in values) stored = `${source}~${++copies}`;
    values[stored] = value;
    if (unit !== undefined) units[stored] = unit;
    if (role !== undefined) marks.roles = { ...marks.roles, [stored]: role };
    if (isText) marks.textNames = [...(marks.textNames ?? []), stored];
  }
  return [{ ...report, ...marks, values, units }];
}
