import {
  isObject,
  keyedById,
  metricOf,
  PAYLOAD_LIMITS,
  parseTimestamp,
  parseValue,
  spend,
  timeKeysOf,
} from '../../../protocol/index.ts';
import { asObject, asText, type JsonObject, type Unpacked } from '../../decoder.ts';
import { type Field, leavesOf, quantities, withStatedUnits } from '../../fields.ts';

/** Keyed by lower-case name without the channel: each server's Cayenne LPP names, and those of common codecs. */
const QUANTITIES = quantities({
  temperature: ['temperature'],
  temperaturesensor: ['temperature'],
  tempc_sht: ['temperature'],
  humidity: ['humidity'],
  relative_humidity: ['humidity'],
  humiditysensor: ['humidity'],
  hum_sht: ['humidity'],
  barometric_pressure: ['pressure'],
  barometer: ['pressure'],
  illuminancesensor: ['illuminance'],
  co2: ['co2'],
  batv: ['voltage'],
});
/** SenseCAP quantities, by `measurementId`, or by JSON key for entries without one. */
// biome-ignore format: a table
const SENSECAP = quantities({
  4097: ['temperature'], 4098: ['humidity'], 4099: ['illuminance'], 4100: ['co2'], 4101: ['pressure', 'Pa'],
  4102: ['soil.temperature'], 4103: ['moisture'], 4104: ['wind_direction'], 4105: ['wind_speed'], 4113: ['rain_rate'],
  4190: ['uv_index'], 4191: ['wind_gust'], 3000: ['battery'], 'Battery(%)': ['battery'], battery: ['battery'],
});
/** https://www.thethingsindustries.com/docs/integrations/payload-formatters/javascript/uplink/. Other paths keep their names. */
// biome-ignore format: a table
const NORMALIZED = quantities({
  'air.temperature': ['temperature'], 'air.relativeHumidity': ['humidity'], 'air.pressure': ['pressure'], 'air.co2': ['co2'],
  'air.lightIntensity': ['illuminance'], 'soil.moisture': ['moisture'], 'wind.speed': ['wind_speed'],
  'wind.direction': ['wind_direction'], battery: ['voltage'],
});
/** Substrings that identify the codec field from which a normalized value was copied. Default: the key's first three letters. */
const STEMS = new Map([
  ['relativeHumidity', ['hum', 'rh']],
  ['pressure', ['pres', 'baro']],
  ['lightIntensity', ['light', 'lu', 'lx']],
  ['battery', ['bat', 'volt', 'vdd']],
  // Never match speeds: with no wind, a codec's speed in km/h is also 0 and would look like a copy.
  ['speed', []],
]);
const VALUE_KEYS = ['measurementValue', 'value'];
const TYPE_KEYS = ['measurementId', 'name', 'variable', 'measurement', 'label', 'type'];
const DESCRIPTION = /^(?:measurement[A-Z]\w*|unit|display_?[nN]ame|channel|sensor(?:Id|_id)?|id|type)$/;
/** Mode fields, whose `off` is one of several text states rather than a boolean. */
const MODE = /(?:^|\.|(?:system|control|hvac|fan|operating|operation|work|working)_?)mode$/i;
const HISTORY = /histor|(?<!ana)log$/i;
/** The oldest plausible age of an entry's timestamp; anything older means that the device's clock is unset. */
const AGE_MS_MAX = 10 * 366 * 86_400_000;
const LIVE_MS = 3_600_000;

/** Groups an uplink's fields by measurement time. Fields without their own timestamp are under `uplinkMs`. */
export class Measurements {
  readonly byTime = new Map<number, Field[]>();
  /** The timestamps whose fields are historical, rather than the device's current values. */
  readonly history = new Set<number>();
  /** The names of the lists whose entries have unusable timestamps. */
  readonly untimed = new Set<string>();
  readonly #uplinkMs: number;

  constructor(uplinkMs: number) {
    this.#uplinkMs = uplinkMs;
  }

  at(timeMs = this.#uplinkMs): Field[] {
    if (!this.byTime.has(timeMs)) this.byTime.set(timeMs, []);
    return this.byTime.get(timeMs) as Field[];
  }

  /** Adds the fields of a codec's decoded payload. */
  addDecoded(value: unknown, path = '', timeMs?: number, depth = 0): void {
    const entries = Array.isArray(value) && depth < PAYLOAD_LIMITS.depthMax ? value.flat(2) : [];
    if (isObject(value) && HISTORY.test(path) && timeKeyOf(value)) entries.push(value);
    const isTyped = entries.some((entry) => typeOf(asObject(entry)) !== undefined || isSensecap(asObject(entry)));
    if (isTyped || entries.some((entry) => timeKeyOf(asObject(entry)))) {
      for (const [index, entry] of entries.entries()) this.#addEntry(entry, path, index, isTyped, timeMs, depth + 1);
    } else if (isObject(value) && depth < PAYLOAD_LIMITS.depthMax) {
      for (const [key, child] of Object.entries(value)) this.addDecoded(child, join(path, key), timeMs, depth + 1);
    } else this.at(timeMs).push(...leavesOf(value, path || 'value', [], depth).map(mapField));
  }

  #addEntry(
    entry: unknown,
    list: string,
    index: number,
    isTyped: boolean,
    listMs: number | undefined,
    depth: number,
  ): void {
    spend(list.length, 'field names');
    const timeKey = timeKeyOf(asObject(entry));
    const { [timeKey ?? '']: time, ...rest } = asObject(entry);
    const timeMs = timeKey === undefined ? listMs : this.#timeOf(time, list);
    const type = typeOf(rest);
    const isMistimed = timeKey !== undefined && timeMs === undefined && HISTORY.test(list);
    if (isMistimed) this.untimed.add(list);
    if (isMistimed || !isObject(entry) || (timeMs === undefined && !isTyped)) {
      this.at(listMs).push(...leavesOf(entry, join(list, String(index)), [], depth));
    } else if (type !== undefined) this.at(timeMs).push(...typedFields(rest, type, list));
    else if (isTyped) {
      const { type: kind, ...values } = rest;
      for (const { source, value } of leavesOf(values)) {
        const name = SENSECAP.get(source)?.[0];
        this.at(timeMs).push({ source: join(list, name ?? join(asText(kind) ?? '', source)), name, value });
      }
    } else if (Object.keys(rest).join() === 'value') this.addDecoded(rest['value'], list, timeMs, depth);
    else
      this.addDecoded(
        rest,
        join(list.slice(0, Math.max(0, list.lastIndexOf('.'))), sensorOf(rest, list)),
        timeMs,
        depth,
      );
  }

  /** Parses an entry's timestamp; undefined if it is implausible. It is read as UTC, the zone of the server that runs the codec. */
  #timeOf(time: unknown, list: string): number | undefined {
    const timeMs = parseTimestamp(time, 'UTC') ?? 0;
    const ageMs = this.#uplinkMs - timeMs;
    if (ageMs > AGE_MS_MAX || ageMs < -LIVE_MS) return undefined;
    if (ageMs <= 0) return this.#uplinkMs;
    if (ageMs > LIVE_MS || HISTORY.test(list)) this.history.add(timeMs);
    return timeMs;
  }

  /** Adds one field with a unit for each decoded `{value, unit}` object. Call between `addDecoded` and `addNormalized`. */
  applyStatedUnits(): void {
    for (const [timeMs, fields] of this.byTime) this.byTime.set(timeMs, [...withStatedUnits(fields, mapField)]);
  }

  /** Merges in The Things Stack's normalized payload. Call after `addDecoded`. */
  addNormalized(list: unknown): void {
    const entries = [list ?? []].flat().map(asObject);
    for (const { time, ...entry } of entries) {
      const ownMs = this.#timeOf(time, '');
      const isOnly = entries.length === 1 && !this.byTime.has(ownMs ?? 0) && !this.history.has(ownMs ?? 0);
      const fields = this.at(isOnly ? undefined : ownMs);
      const place = asText(asObject(entry['air'])['location'] ?? asObject(entry['soil'])['depth']);
      for (const { source: path, value } of leavesOf(entry)) {
        const name = join(entries.length > 1 ? (place ?? '') : '', NORMALIZED.get(path)?.[0] ?? path);
        merge(fields, { source: `normalized.${name}`, name, value }, path);
      }
    }
  }
}

/** Groups the fields of a codec's results for one device and time. */
export function measure(
  results: readonly Partial<Unpacked>[],
  uplinkMs: number,
  namesInUse: () => string[],
  model?: string,
): Measurements {
  const measurements = new Measurements(uplinkMs);
  const isDescribed = (entry: JsonObject): boolean => Boolean(typeOf(entry) ?? timeKeyOf(entry)) || isSensecap(entry);
  for (const { data } of results) measurements.addDecoded(keyedById(withDatalog(data, model), namesInUse, isDescribed));
  measurements.applyStatedUnits();
  for (const { units } of results.filter(({ units }) => units?.size))
    for (const field of [...measurements.byTime.values()].flat()) field.unit = units?.get(field.source) ?? field.unit;
  return measurements;
}

/** Splits one result of a codec into readings, the oldest first. */
export function readingsOf(
  result: Unpacked,
  receivedMs: number,
  namesInUse: () => string[],
): { time: unknown; fields: Field[] }[] {
  const ownMs = parseTimestamp(result.time, 'UTC') ?? receivedMs;
  return [...measure([result], ownMs, namesInUse).byTime]
    .sort(([one], [other]) => one - other)
    .map(([time, fields]) => ({ time: time === ownMs ? result.time : time, fields }));
}

/** Dragino's codecs write a log as text, `[21.5,22.1,40,2026-01-01 10:00:00],[…],`, in columns that depend on the model. */
function withDatalog(decoded: unknown, model = ''): unknown {
  const { DATALOG: log, Node_type: type } = asObject(decoded);
  if (typeof log !== 'string' || !log.startsWith('[')) return decoded;
  const names = /lht65/i.test(asText(type) ?? model) ? [undefined, 'TempC_SHT', 'Hum_SHT'] : [];
  const rows = Array.from(log.matchAll(/\[([^[\]]*)\]/g), ([, row = '']) =>
    row.split(',').map((cell, at) => [/^\d{4}-.*:/.test(cell) ? 'time' : (names[at] ?? `DATALOG.${at}`), cell]),
  );
  return { ...asObject(decoded), DATALOG: rows.map((row) => Object.fromEntries(row)) };
}

/** Adds a normalized value. If a codec's field duplicates it, that field is renamed or given the normalized value instead. */
function merge(fields: Field[], normalized: Field, path: string): void {
  for (const { source, value } of fields) spend(12 + (source.length + String(value).length) / 8, 'normalized values');
  const key = path.slice(path.lastIndexOf('.') + 1);
  const stems = STEMS.get(key) ?? [key.slice(0, 3).toLowerCase()];
  const decoded = fields.filter(({ source }) => !source.startsWith('normalized.'));
  const namesake = decoded.find(({ source, name = source }) => name === normalized.name);
  // Search the fields of the same group (such as `soil`) before the rest, because another probe may have the same value.
  const ofGroup = decoded.filter(({ source }) => source.toLowerCase().includes(path.split('.')[0] as string));
  const copy = [namesake ?? [], ofGroup, decoded]
    .flat()
    .find(
      ({ source, value }) =>
        parseValue(value) === normalized.value && stems.some((stem) => source.toLowerCase().includes(stem)),
    );
  // Rename a codec's `battery` that is in volts, because the metric `battery` is a percentage.
  if (copy?.source === 'battery') Object.assign(copy, normalized);
  else if (copy !== undefined && metricOf(copy.name ?? copy.source) === undefined) copy.name = normalized.name;
  else if (copy === undefined && namesake !== undefined)
    Object.assign(namesake, { value: normalized.value, unit: undefined });
  else if (copy === undefined) fields.push(normalized);
}

function join(path: string, key: string): string {
  return path === '' || key === '' ? path + key : `${path.slice(0, PAYLOAD_LIMITS.nameLengthMax)}.${key}`;
}

function timeKeyOf(entry: JsonObject): string | undefined {
  return timeKeysOf(entry)[0] ?? Object.keys(entry).find((key) => /^(?:measure|collect|data|sample)_?time$/i.test(key));
}

function isSensecap(entry: JsonObject): boolean {
  return 'Battery(%)' in entry || /^upload_/.test(asText(entry['type']) ?? '');
}

function typeOf(entry: JsonObject): string | undefined {
  return VALUE_KEYS.some((key) => key in entry) ? TYPE_KEYS.find((key) => asText(entry[key])) : undefined;
}

/** Returns the channel or sensor id that distinguishes entries of one type. A log entry's `id` is only a counter, and is ignored. */
function sensorOf({ channel, sensor, sensorId, sensor_id: other, id }: JsonObject, list: string): string {
  return asText(channel ?? sensorId ?? other ?? sensor ?? (HISTORY.test(list) ? undefined : id)) ?? '';
}

function typedFields(entry: JsonObject, typeKey: string, list: string): Field[] {
  const [id, type] = [String(entry[typeKey]), asText(entry['type']) ?? ''];
  const isId = typeKey === 'measurementId';
  let word = isId && type !== '' && type !== 'report_telemetry' ? type : id;
  // Append `type` to the name only if it is a known quantity; it may also be a data type.
  if (word !== type && metricOf(type) !== undefined) word = `${word}.${type}`;
  const plain = word.toLowerCase().replaceAll(' ', '_');
  const [
    quantity = plain.replace(/^\d+$/, 'measurement_$&'),
    unit = asText(entry['unit'] ?? entry['measurementUnit']),
  ] = (isId ? SENSECAP.get(id) : QUANTITIES.get(plain)) ?? [];
  const name = quantity + sensorOf(entry, list).replace(/^./, '_$&');
  const source = join(list, name);
  const valueKey = VALUE_KEYS.find((key) => key in entry) as string;
  const others = Object.entries(entry).filter(([key]) => key !== valueKey && key !== typeKey && !DESCRIPTION.test(key));
  const leaves = [...leavesOf(entry[valueKey], source), ...leavesOf(Object.fromEntries(others), source)];
  return leaves.map((leaf) => (leaf.source === source ? { ...leaf, name, unit } : leaf));
}

function mapField(field: Field): Field {
  const [, quantity = field.source, channel] = /^(\w+)[._](\d{1,3})$/.exec(field.source) ?? [];
  const isLppLight = quantity === 'luminosity' && channel !== undefined;
  const name = isLppLight ? 'illuminance' : QUANTITIES.get(quantity.toLowerCase())?.[0];
  const isText = (MODE.test(field.source) && /^o(?:n|ff)$/i.test(String(field.value))) || undefined;
  return { ...field, name: name && channel ? `${name}_${channel}` : name, isText };
}
