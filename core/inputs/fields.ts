import { LatticeError } from '../base/errors/index.ts';
import {
  converterOf,
  type FieldRole,
  fieldName,
  type Observation,
  PAYLOAD_LIMITS,
  standardUnit,
} from '../protocol/index.ts';

export interface Field {
  /** The field's name in the payload; nested names are joined with dots. */
  source: string;
  /** The preferred stored name, used unless another field also wants it or already has it. Default: `source`. */
  name?: string | undefined;
  /**
   * A permanent identity of the sensor and quantity, usually equal to `source`. Set it if several sensors of a device may want
   * the same name: the name that this id gets is then remembered. It is also the stored name of last resort.
   */
  id?: string | undefined;
  /**
   * Whether this sensor replaces the missing sensor with the given id, and so continues its field, unless several match. Set it
   * only if each message lists all of the device's sensors.
   */
  replaces?: ((id: string) => boolean) | undefined;
  /** The device's own name for the field, shown beside the stored name. */
  label?: string | undefined;
  /** What true and false mean, such as `open/closed`. */
  states?: string | undefined;
  value: unknown;
  unit?: string | undefined;
  /** Default: guessed from the stored name. */
  role?: FieldRole | undefined;
  /** Stores a string as text, even if it looks like a number or on/off. */
  isText?: true | undefined;
  /**
   * Set on a field that another replaces, as one field `x` replaces the separate `x.value` and `x.unit` of a `{value, unit}` object. It is
   * stored only for a device that already has it, or if a rule names it.
   */
  isSuperseded?: true | undefined;
}

/** Maps a vendor's field names to our metric name and the vendor's unit. */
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

const UNIT_LEAF = /\.(?:units?|uom|unit_of_measurement)$/i;
const LABEL_LEAF = /\.display_?name$/i;
const VALUE_LEAF = /\.val(?:ue)?$/i;

/** Whether a payload is itself a `{value, unit}` object. */
export function statesUnit(value: unknown): boolean {
  const keys = typeof value === 'object' && value !== null ? Object.keys(value) : [];
  return [UNIT_LEAF, VALUE_LEAF].every((leaf) => keys.some((key) => leaf.test(`.${key}`)));
}

/**
 * Adds one field for each `{value, unit, displayName}` object among the leaves, which needs only one of the last two. `map` lets the decoder
 * rename each added field.
 */
export function withStatedUnits(fields: readonly Field[], map = (field: Field): Field => field): readonly Field[] {
  const stated = fields.filter(
    ({ value, source, isSuperseded }) =>
      typeof value === 'string' && !isSuperseded && (UNIT_LEAF.test(source) || LABEL_LEAF.test(source)),
  );
  if (stated.length === 0) return fields;
  const [units, labels] = [UNIT_LEAF, LABEL_LEAF].map(
    (end) => new Map(stated.flatMap((leaf) => (end.test(leaf.source) ? [[leaf.source.replace(end, ''), leaf]] : []))),
  );
  const parts = new Set<Field | undefined>();
  const joined = fields.flatMap((leaf) => {
    const source = leaf.source.replace(VALUE_LEAF, '');
    const [unit, label] = [units?.get(source), labels?.get(source)];
    if (!VALUE_LEAF.test(leaf.name ?? leaf.source) || !(unit ?? label)) return [];
    parts.add(leaf).add(unit).add(label);
    const name = leaf.name?.replace(VALUE_LEAF, '');
    return map({
      source,
      name,
      value: leaf.value,
      unit: unit && String(unit.value).trim(),
      label: label && String(label.value),
    });
  });
  return [...joined, ...fields.map((leaf): Field => (parts.has(leaf) ? { ...leaf, isSuperseded: true } : leaf))];
}

/** Adds `wind_speed (m⋅s⁻¹)` beside a `wind_speed` whose unit has an unusual spelling, so that a series of that name continues. */
export function withSpelledNames(fields: readonly Field[]): readonly Field[] {
  const spelled = fields.flatMap(({ source, name = source, value, unit }): Field | [] =>
    unit && standardUnit(unit) !== unit && converterOf(name, unit)
      ? { source: `${name} (${unit})`, value, unit, isSuperseded: true }
      : [],
  );
  return spelled.length === 0 ? fields : [...fields, ...spelled];
}

export function mapFields(fields: readonly Field[], table: Quantities): Field[] {
  return fields.map((field) => {
    const known = table.get(field.source);
    return known === undefined ? field : { ...field, name: known[0], unit: known[1] };
  });
}

export interface Report extends Omit<Observation, 'input'> {
  /** The decoded fields. storeFields converts them to `values` once their stored names are assigned. */
  fields?: readonly Field[] | undefined;
  /** Set if the device has just sent this reading on a different topic. The copy is dropped, unless a `refine` rule matches its topic. */
  isCopy?: true;
  /** For a device that was renamed at its bridge: the topics whose `refine` rules apply, best first. */
  topics?: string[];
}

/** One report, or none without fields or issues. The fields get their stored names afterwards; see names.ts. */
export function reportOf(report: Report, fields: readonly Field[]): Report[] {
  return fields.length === 0 && !report.issues?.length ? [] : [{ ...report, fields }];
}

/** Sets the report's values and their descriptions from its fields, each under its stored name. */
export function storeFields(report: Report, fields: readonly Field[], names: readonly string[]): void {
  report.values = Object.create(null) as Record<string, unknown>;
  report.units = Object.create(null) as Record<string, string>;
  if (fields.some(({ isText }) => isText)) report.textNames = names.filter((_, at) => fields[at]?.isText);
  for (const [at, { value, unit, role, label, states }] of fields.entries()) {
    const name = names[at] as string;
    report.values[name] = value;
    if (unit !== undefined) report.units[name] = unit;
    if (role !== undefined) report.roles = Object.assign(report.roles ?? {}, { [name]: role });
    if (states !== undefined) report.states = Object.assign(report.states ?? {}, { [fieldName(name)]: states });
    if (label !== undefined && label !== name)
      report.labels = Object.assign(report.labels ?? {}, { [fieldName(name)]: fieldName(label) });
  }
}
