import { isMetricName, isNumericMetric, METRICS, metricOf } from '../metrics.ts';
import { type MetricValue, READING_LIMITS } from '../reading.ts';
import { fieldName } from './names.ts';
import { UNIT_SUFFIX } from './stated-units.ts';
import { timeKeyRank } from './timestamps.ts';
import { type FieldRole, type NormalReading, PAYLOAD_LIMITS, type Sample } from './types.ts';
import { converterOf, convertUnit, isConvertible, standardUnit } from './units.ts';
import { mayHaveThousands, parseQuantity, parseValue } from './values.ts';

/** Field names that are reserved, because the store gives them another type or meaning. */
const RESERVED = /^(?:ts|seq|boot|tq|time|site|device|_field|_measurement)$|(?:_text|~raw)$/;
const IDENTIFIER =
  /(?:^|[\W_])(?:id|uid|uuid|serial|serial_?number|sn|mac|imei|iccid|eui|ssid|version|firmware|fw|device|site|name)$/i;
const CAMEL_CASE_IDENTIFIER = /[a-z](?:Id|ID|Version|Name)$/;
/** Words that may be a state, as in `"error":"none"`, rather than a missing value. */
const STATE_WORD = /^(?:none|unknown|na|-?)$/i;
const CHARGE_WORD = /^(?:(?:very.?)?low|critical|empty|replace|bad|dead|ok|good|normal|middle|medium|high|full)$/i;
const UNIT_LENGTH_MAX = 32;
const PATHS_MAX = 8_192;
const ISSUES_MAX = 32;

/** A flattened field name and its properties. Cached, because devices repeat their names in every message. */
interface Path {
  raw: string;
  name: string;
  isReserved: boolean;
  isIdentifier: boolean;
  isNumeric: boolean;
  /** An ASCII name with no special meaning. */
  isOrdinary: boolean;
  children?: Map<string, Path>;
}

const roots = new Map<string, Path>();
let pathCount = 0;

export function pathOf(key: string, parent?: Path): Path {
  if (parent !== undefined) parent.children ??= new Map();
  const siblings = parent?.children ?? roots;
  const known = siblings.get(key);
  if (known !== undefined) return known;
  // A long parent path is replaced by its shortened, hashed name, which keeps the work per field constant.
  const prefix = parent && (parent.raw.length > READING_LIMITS.textLengthMax ? parent.name : parent.raw);
  const raw = prefix === undefined ? key : `${prefix}.${key}`;
  const name = fieldName(raw);
  const isReserved = RESERVED.test(name);
  const isIdentifier = IDENTIFIER.test(name) || CAMEL_CASE_IDENTIFIER.test(name);
  const isOrdinary = isMetricName(name) && !isReserved && timeKeyRank(name) < 0 && !UNIT_SUFFIX.test(name);
  const path = { raw, name, isReserved, isIdentifier, isNumeric: isNumericMetric(name), isOrdinary };
  if (++pathCount % PATHS_MAX === 0) roots.clear();
  if (name === raw) siblings.set(key, path);
  return path;
}

export function addIssue(reading: NormalReading, field: string, reason: string): void {
  reading.issues ??= [];
  if (reading.issues.length < ISSUES_MAX) reading.issues.push({ field, reason });
}

function reportText(reading: NormalReading, { name, isNumeric }: Path, text: string): void {
  if (mayHaveThousands(text)) addIssue(reading, name, 'may have a thousands separator, so it is stored as text');
  else if (isNumeric) addIssue(reading, name, 'is not a number');
}

type Declared = Pick<Sample, 'units' | 'roles' | 'textNames'>;

/** Flattens raw values into the fields of a reading. */
export class Fields {
  /** The number of fields added so far, including unavailable ones. */
  count = 0;
  readonly #reading: NormalReading;
  readonly #declared: Declared;
  #isFull = false;

  constructor(reading: NormalReading, declared: Declared) {
    this.#reading = reading;
    this.#declared = declared;
  }

  /** Adds all values. With `keepsText`, a top-level string is also stored verbatim beside the value parsed from it. */
  addAll(values: Record<string, unknown>, keepsText: boolean): void {
    const keys = Object.keys(values);
    for (const key of keys) if (!this.#isFull) this.#add(pathOf(key), values[key], 1, keepsText);
  }

  #add(path: Path, raw: unknown, depth: number, keepsText: boolean): void {
    if (raw === undefined) return;
    if (typeof raw === 'string') this.#addString(path, raw, keepsText);
    else if (typeof raw !== 'object' || raw === null) this.#addValue(path, parseValue(raw));
    else if (depth >= PAYLOAD_LIMITS.depthMax) {
      addIssue(this.#reading, path.name, `is nested over ${PAYLOAD_LIMITS.depthMax} levels deep`);
    } else {
      for (const key of Object.keys(raw)) {
        if (!this.#isFull) this.#add(pathOf(key, path), (raw as Record<string, unknown>)[key], depth + 1, false);
      }
    }
  }

  #addString(path: Path, text: string, keepsText: boolean): void {
    const reading = this.#reading;
    if (text.length > READING_LIMITS.textLengthMax) {
      addIssue(reading, path.name, `is longer than ${READING_LIMITS.textLengthMax} characters`);
      return;
    }
    const isState = !path.isNumeric && (keepsText ? STATE_WORD.test(text) : text === 'none');
    if (path.isIdentifier || path.isReserved || isState || this.#declared.textNames?.includes(path.raw)) {
      this.#set(path, path.name, text);
      return;
    }
    const value = parseValue(text);
    const quantity = typeof value === 'string' ? parseQuantity(text, path.isNumeric) : undefined;
    const isText = typeof value === 'string' && quantity === undefined;
    // `battery` holds only numbers, so its word goes to a field that `battery low` reads.
    if (isText && path.isNumeric && path.name.startsWith('battery') && CHARGE_WORD.test(text))
      this.#addValue(pathOf(path.name.replace('battery', 'battery_state')), text);
    else if (isText) reportText(reading, path, text);
    if (!isText || !path.isNumeric) this.#addValue(path, quantity?.value ?? value, quantity?.unit);
    const isKept = isText ? path.isNumeric : keepsText && !path.isNumeric && isMetricName(path.name);
    if (!(isKept || quantity?.keepsText) || this.#isFull) return;
    reading.texts ??= {};
    reading.texts[path.name] = text;
  }

  #addValue(path: Path, value: MetricValue | null, ownUnit?: string): void {
    const name = path.isReserved ? fieldName(`${path.name}.value`) : path.name;
    const unit = ownUnit ?? this.#declared.units?.[path.raw];
    const hasUnit = typeof unit === 'string' && unit !== '';
    // A null must name the field that holds the values, or that field would keep its last one.
    const isState = typeof value === 'boolean' || (value === null && this.#declared.roles?.[path.raw] === 'state');
    if (typeof value === 'number' && hasUnit) this.#addQuantity(path, name, value, unit);
    else if (value === null && hasUnit && metricOf(name) !== undefined && converterOf(name, unit) === undefined)
      this.#set(path, fieldName(`${name} (${unit})`), null);
    // Store a boolean under a numeric metric as `NAME.state`, so that a switch called `power` does not count as 1 W.
    else this.#set(path, isState && path.isNumeric ? fieldName(`${name}.state`) : name, value);
  }

  #addQuantity(path: Path, name: string, value: number, unit: string): void {
    const converted = convertUnit(name, value, unit);
    const isOtherQuantity = converted === undefined && metricOf(name) !== undefined;
    const stored = this.#set(path, isOtherQuantity ? fieldName(`${name} (${unit})`) : name, converted ?? value);
    if (stored === undefined) return;
    if (converted !== undefined) {
      this.#reading.convertedFrom ??= {};
      this.#reading.convertedFrom[stored] = unit;
      // Without its unit, a battery at 3.5% would be taken for volts.
      if (unit !== '%' || value >= 15 || Number.isInteger(value) || metricOf(name) !== METRICS.battery) return;
    }
    this.#reading.units ??= {};
    const standard = isConvertible(unit) ? unit : standardUnit(unit);
    this.#reading.units[stored] = (isConvertible(standard) ? standard : unit).slice(0, UNIT_LENGTH_MAX);
  }

  /** Returns the field name used. */
  #set(path: Path, wanted: string, value: MetricValue | null): string | undefined {
    const reading = this.#reading;
    if (this.count >= PAYLOAD_LIMITS.fieldsMax) {
      this.#isFull = true;
      addIssue(reading, wanted, `and all later fields exceed the limit of ${PAYLOAD_LIMITS.fieldsMax} per reading`);
      return undefined;
    }
    this.count++;
    let name = wanted;
    for (let copy = 2; this.#has(name); copy++) name = fieldName(`${wanted}~${copy}`);
    if (value === null) reading.unavailable = [...(reading.unavailable ?? []), name];
    else reading.metrics[name] = value;
    const { roles } = this.#declared;
    if (roles && Object.hasOwn(roles, path.raw))
      reading.roles = Object.assign(reading.roles ?? {}, { [name]: roles[path.raw] as FieldRole });
    if (name !== path.raw)
      reading.labels = Object.assign(reading.labels ?? {}, { [name]: path.raw.slice(0, READING_LIMITS.textLengthMax) });
    return name;
  }

  #has(name: string): boolean {
    return Object.hasOwn(this.#reading.metrics, name) || this.#reading.unavailable?.includes(name) === true;
  }
}
