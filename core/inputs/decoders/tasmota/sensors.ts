import { convertUnit, fieldName, isObject, metricOf } from '../../../protocol/index.ts';
import type { JsonObject } from '../../decoder.ts';
import { type Field, leavesOf, type Quantities, quantities } from '../../fields.ts';

const SENSOR = quantities({
  Temperature: ['temperature'],
  DewPoint: ['dew_point'],
  Humidity: ['humidity'],
  Pressure: ['pressure'],
  SeaPressure: ['sea_level.pressure'],
  Illuminance: ['illuminance'],
  CarbonDioxide: ['co2'],
  TVOC: ['voc'],
  PM1: ['pm1'],
  'PM2.5': ['pm25'],
  PM10: ['pm10'],
  Moisture: ['moisture'],
  Battery: ['battery'],
  Voltage: ['voltage'],
  Current: ['current'],
  Power: ['power'],
  ApparentPower: ['apparent_power'],
  ReactivePower: ['reactive_power', 'var'],
  Factor: ['power_factor'],
  Frequency: ['frequency'],
  Distance: ['distance'],
});
const ENERGY = quantities({
  ...Object.fromEntries(SENSOR),
  Total: ['energy'],
  Today: ['energy_today', 'kWh'],
  Yesterday: ['energy_yesterday', 'kWh'],
});
const TABLES = new Map<string, Quantities>([
  ['ENERGY', ENERGY],
  ['ESP32', quantities({ Temperature: ['cpu_temperature'] })],
  // These are metering chips inside plugs, so their temperature is the device's own.
  ...['BL09XX', 'BL0906', 'BL0940'].map((chip) => [chip, quantities({ Temperature: ['device_temperature'] })] as const),
]);
/** Each of these keys states the unit of all fields of a quantity, at any depth. */
const UNIT_KEYS = [
  { key: 'TempUnit', metric: 'temperature', fields: /Temp(?![a-z])|Temperature|DewPoint|HeatIndex/ },
  { key: 'PressureUnit', metric: 'pressure', fields: /Pressure/ },
  { key: 'SpeedUnit', metric: 'wind_speed', fields: /Speed/ },
];
const OTHER_QUANTITY = /Delta|Diff|Offset|Hyst|Gra?d|Colou?r|Fan|Unit|Error|\.(Id|Address|Type)$/;
const HEADER = new Set(['Time', 'Epoch', ...UNIT_KEYS.map(({ key }) => key)]);
const OMITTED = new Set(['Id', 'Address', 'mac', 'TotalStartTime']);
/** Matches a sensor name that ends in an index or address, used for several of one type. Those may report in separate messages. */
const NUMBERED_SENSOR = /[-_](0x)?[\dA-Fa-f]+$|[\da-f]{6}$/;
/** Matches a pin or bus address suffix. Tasmota omits it if it finds only one sensor of the type at startup. */
const WIRED_SENSOR = /-(0x)?[\dA-F]{1,2}$/i;

/** The unit under one of UNIT_KEYS; empty if it is unknown. */
type UnitOf = (key: string) => string;

const replacesNone = (): boolean => false;

/** The fields of a SENSOR message. */
export function sensorFields(json: JsonObject, unitOf: UnitOf): Field[] {
  const fields: Field[] = [];
  for (const member in json) {
    const readings = json[member];
    // Name an unnamed sensor `SML`, because smart meter scripts often leave the name empty.
    const sensor = fieldName(member || 'SML');
    if (!isObject(readings)) {
      if (!HEADER.has(sensor)) leavesOf(readings, sensor, fields);
      continue;
    }
    const table = TABLES.get(sensor) ?? SENSOR;
    const isNumbered = NUMBERED_SENSOR.test(sensor);
    const serial = serialOf(readings);
    const add = (name: string, value: unknown, unit: string | undefined): void => {
      // Strip `device_` from the source name, so that a metering chip's stored `CHIP.temperature` continues.
      const source = `${sensor}.${name.replace(/^device_/, '')}`;
      const short = isNumbered ? undefined : name;
      const id = !isNumbered || WIRED_SENSOR.test(sensor) ? source : undefined;
      if (serial !== undefined)
        fields.push({ source, name: short, value, unit, ...probeOf(serial, source, name, !isNumbered) });
      else fields.push({ source, name: short, value, unit, id, replaces: replacesNone });
    };
    for (const key in readings) {
      const value = readings[key];
      // Strip a trailing digit before the lookup, because analog inputs are numbered, as in Temperature1.
      const quantity = table.has(key) ? key : key.replace(/\d$/, '');
      const known = table.get(quantity);
      if (known === undefined) {
        if (!OMITTED.has(key)) for (const field of otherFields(unitOf, sensor, key, value)) fields.push(field);
        continue;
      }
      const name = quantity === key ? known[0] : `${known[0]}_${key.at(-1)}`;
      const unit = statedUnit(unitOf, quantity)?.unit ?? known[1];
      if (Array.isArray(value)) for (const [at, phase] of value.entries()) add(`${name}_${at + 1}`, phase, unit);
      else add(name, value, unit);
    }
  }
  return fields;
}

function serialOf(readings: unknown): string | undefined {
  const serial = isObject(readings) ? (readings['Id'] ?? readings['Address']) : undefined;
  return typeof serial === 'string' && serial !== '' ? fieldName(`Id-${serial}`) : undefined;
}

/**
 * Identifies a 1-Wire probe by its serial, because Tasmota renumbers probes at each start and does not number a single one. Old
 * versions send no serial.
 */
function probeOf(serial: string, source: string, name: string, isOnly: boolean): Pick<Field, 'id' | 'replaces'> {
  const replaces = (id: string): boolean =>
    id === source || (isOnly && id.startsWith('Id-') && id.endsWith(`.${name}`));
  return { id: `${serial}.${name}`, replaces };
}

/** Flattens the fields that are not in the quantity tables; they keep their source names. */
function otherFields(unitOf: UnitOf, sensor: string, key: string, tree: unknown): Field[] {
  const serial = serialOf(tree);
  return leavesOf(tree, `${sensor}.${key}`).map((leaf) => {
    const { source, value } = leaf;
    const path = source.slice(sensor.length + 1);
    // Old firmware nests its probes: {"DS18x20":{"DS1":{"Address":…,"Temperature":…}}}.
    const isProbe = serial !== undefined && path === `${key}.Temperature`;
    const field = isProbe ? { ...leaf, ...probeOf(serial, source, 'temperature', false) } : leaf;
    const stated = typeof value === 'number' && !OTHER_QUANTITY.test(path) ? statedUnit(unitOf, path) : undefined;
    if (stated === undefined) return field;
    const { metric, unit } = stated;
    // An existing speed series keeps its name and unit. A new one gets a wind metric's name, and is thus converted to m/s.
    if (metric === 'wind_speed') return { ...field, name: windName(path), id: source, unit };
    const converted = convertUnit(metric, value as number, unit);
    return { ...field, value: converted ?? value, unit: converted === undefined ? unit : metricOf(metric)?.symbol };
  });
}

function windName(path: string): string {
  const statistic = path.replace(/Speed\.?/, '').toLowerCase();
  if (statistic === 'max' || statistic === 'gust') return 'wind_gust';
  return /^(act|wind)?$/.test(statistic) ? 'wind_speed' : `${statistic}.wind_speed`;
}

function statedUnit(unitOf: UnitOf, path: string): { metric: string; unit: string } | undefined {
  const stated = UNIT_KEYS.find(({ key, fields }) => fields.test(path) && unitOf(key));
  const unit = stated && unitOf(stated.key);
  return stated && unit ? { metric: stated.metric, unit: unit.replace(/^[CF]$/, '°$&') } : undefined;
}
