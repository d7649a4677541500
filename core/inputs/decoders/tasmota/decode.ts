import { fieldName, isObject, type PayloadRules, parsePayload } from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import {
  asObject,
  asText,
  type JsonObject,
  joinLevels,
  metaOf,
  parseObject,
  type Report,
  type RoutedMessage,
  tryParse,
} from '../../decoder.ts';
import { type Field, leavesOf, mapFields, quantities, reportOf } from '../../fields.ts';
import { resolveLocalTime } from '../../local-time.ts';

/* https://tasmota.github.io/docs/JSON-Status-Responses/ */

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
const CHIP = quantities({ Temperature: ['cpu_temperature'] });
const STATE = quantities({ UptimeSec: ['uptime'], 'Wifi.Signal': ['signal_strength'], Vcc: ['Vcc', 'V'] });
/** In Zigbee reports, Power is the on/off state and Illuminance is logarithmic. */
const ZIGBEE = quantities({
  Temperature: ['temperature'],
  Humidity: ['humidity'],
  Pressure: ['pressure'],
  Illuminance: ['illuminance_raw'],
  BatteryPercentage: ['battery'],
  BatteryVoltage: ['voltage'],
  Power: ['relay'],
  LinkQuality: ['linkquality'],
});
/** The key that states a quantity's unit for the whole message. */
const UNIT_KEYS = new Map([
  ['Temperature', 'TempUnit'],
  ['DewPoint', 'TempUnit'],
  ['Pressure', 'PressureUnit'],
  ['SeaPressure', 'PressureUnit'],
]);
const HEADER = new Set(['Time', 'Epoch', 'TempUnit', 'PressureUnit', 'SpeedUnit']);
const SENSOR_OMITTED = new Set(['Id', 'Address', 'mac', 'TotalStartTime']);
const STATE_OMITTED = /^(Time|Epoch|Uptime|Sleep(Mode)?|Hostname|IPAddress|Wifi\.(AP|B?SSId|Mode|Downtime))$/;
/** One of several sensors of a type, by index or address. These may report in separate messages. */
const NUMBERED_SENSOR = /[-_](0x)?[\dA-Fa-f]+$|[\da-f]{6}$/;

export const TASMOTA_RULES: PayloadRules = {
  constant: /^(?:TempUnit|PressureUnit|Name|Device|Endpoint)$/,
  ignored: /^(?:Id|Address|mac|TotalStartTime|Uptime|SleepMode|Hostname|IPAddress|B?SSId|Downtime)$/,
  time: { keys: ['Time', 'Epoch'], resolve: resolveLocalTime },
};

export function decodeTasmota({ key, path, captures, payload, receivedMs }: RoutedMessage): Report[] {
  const levels = (captures['name'] ?? key).split('/');
  const device = joinLevels(levels);
  if (path === 'LWT') return availabilityReport(device, tryParse(payload));
  if (path.startsWith('POWER')) {
    const state = parsePayload(payload);
    return reportOf({ device }, stateFields(isObject(state) ? state : { [path]: state }));
  }
  const outer = parseObject(payload);
  const json = asObject(outer['StatusSNS'] ?? outer['StatusSTS'] ?? outer['Info1'] ?? outer);
  if (path === 'INFO1') return [{ device, ...metaOf({ model: json['Module'], software: json['Version'] }) }];
  const time = json['Epoch'] ?? resolveLocalTime(json['Time'], receivedMs);
  if (path === 'STATE' || path === 'STATUS11') return reportOf({ device, time }, stateFields(json));
  const zigbee = zigbeeNodes(json);
  if (zigbee.length === 0) return reportOf({ device, time }, sensorFields(json));
  return zigbee.flatMap(([id, node]) => zigbeeReport({ device: `${key}.${asText(node['Name']) ?? id}`, time }, node));
}

function stateFields(json: JsonObject): Field[] {
  const fields = leavesOf(json).filter(({ source }) => !STATE_OMITTED.test(source));
  return mapFields(fields, STATE).map((field) => {
    const relay = /^POWER(\d*)$/.exec(field.source)?.[1];
    return relay === undefined ? field : { ...field, name: Number(relay) > 1 ? `relay_${relay}` : 'relay' };
  });
}

function sensorFields(json: JsonObject): Field[] {
  const fields: Field[] = [];
  for (const member in json) {
    const readings = json[member];
    // Smart meter scripts often leave the name empty.
    const sensor = fieldName(member || 'SML');
    if (!isObject(readings)) {
      if (!HEADER.has(sensor)) leavesOf(readings, sensor, fields);
      continue;
    }
    const table = sensor === 'ENERGY' ? ENERGY : sensor === 'ESP32' ? CHIP : SENSOR;
    const isNumbered = NUMBERED_SENSOR.test(sensor);
    const add = (name: string, value: unknown, unit: string | undefined): void => {
      fields.push({ source: `${sensor}.${name}`, name: isNumbered ? undefined : name, value, unit });
    };
    for (const key in readings) {
      const value = readings[key];
      // Analog inputs are numbered: Temperature1.
      const quantity = table.has(key) ? key : key.replace(/\d$/, '');
      const known = table.get(quantity);
      if (known === undefined) {
        if (!SENSOR_OMITTED.has(key)) leavesOf(value, `${sensor}.${key}`, fields);
        continue;
      }
      const name = quantity === key ? known[0] : `${known[0]}_${key.at(-1)}`;
      const unit = statedUnit(json, quantity) ?? known[1];
      if (Array.isArray(value)) for (const [at, phase] of value.entries()) add(`${name}_${at + 1}`, phase, unit);
      else add(name, value, unit);
    }
  }
  return fields;
}

function statedUnit(json: JsonObject, quantity: string): string | undefined {
  const key = UNIT_KEYS.get(quantity);
  const unit = key && asText(json[key]);
  return unit === 'C' ? '°C' : unit === 'F' ? '°F' : unit;
}

/** Options of a Zigbee bridge remove either level of `{"ZbReceived":{"0x1234":{…}}}`. */
function zigbeeNodes(json: JsonObject): [string, JsonObject][] {
  const wrapped = json['ZbReceived'] ?? json['ZbInfo'];
  const body = asObject(wrapped ?? json);
  const isNode = (value: unknown): boolean => isObject(value) && 'Device' in value && 'LinkQuality' in value;
  if (isNode(body)) return [[asText(body['Device']) ?? '', body]];
  return Object.entries(body)
    .filter(([, node]) => wrapped !== undefined || isNode(node))
    .map(([id, node]) => [id, asObject(node)]);
}

function zigbeeReport(report: Report, { Time, Device, Name, Endpoint, ...readings }: JsonObject): Report[] {
  const suffix = typeof Endpoint === 'number' && Endpoint > 1 ? `_${Endpoint}` : '';
  const fields = mapFields(leavesOf(readings), ZIGBEE);
  return reportOf(
    report,
    fields.map((field) => ({ ...field, name: (field.name ?? field.source) + suffix })),
  );
}
