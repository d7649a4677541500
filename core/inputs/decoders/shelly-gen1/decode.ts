import { parsePayload, parseValue } from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import { asObject, asText, type JsonObject, metaOf, type RoutedMessage } from '../../decoder.ts';
import { type Field, leavesOf, mapFields, quantities, type Report, reportOf } from '../../fields.ts';

/* https://shelly-api-docs.shelly.cloud/gen1/#mqtt-support */

/** Keyed by topic path, without the channel number. */
const QUANTITIES = quantities({
  relay: ['relay'],
  input: ['input'],
  temperature: ['device_temperature'],
  'sensor.temperature': ['temperature'],
  'sensor.humidity': ['humidity'],
  'sensor.battery': ['battery'],
  'sensor.lux': ['illuminance'],
  'status.bat': ['battery'],
  'status.lux': ['illuminance'],
  'status.tmp.value': ['temperature'],
  ext_temperature: ['temperature'],
  ext_humidity: ['humidity'],
  adc: ['adc', 'V'],
  'emeter.power': ['power'],
  'emeter.reactive_power': ['reactive_power', 'var'],
  'emeter.voltage': ['voltage'],
  'emeter.current': ['current'],
  'emeter.pf': ['power_factor'],
  'emeter.total': ['energy', 'Wh'],
  'emeter.total_returned': ['returned.energy', 'Wh'],
  'emeter.energy': ['period.energy', 'Wmin'],
  'emeter.returned_energy': ['period.returned.energy', 'Wmin'],
  ...Object.fromEntries(
    ['relay', 'roller', 'light', 'white', 'color'].flatMap((output) => [
      [`${output}.power`, ['power']],
      [`${output}.energy`, ['energy', 'Wmin']],
    ]),
  ),
});
/** The fields taken from `info`, the full status. Its other fields are configuration or have their own topics. */
const INFO = quantities({
  'wifi_sta.rssi': ['signal_strength'],
  uptime: ['uptime'],
  'bat.value': ['battery'],
  'bat.voltage': ['voltage'],
  'thermostats.0.tmp.value': ['temperature'],
  'thermostats.0.target_t.value': ['target.temperature'],
  'thermostats.0.pos': ['valve_position', '%'],
});
/** Topics that are ignored because they repeat others, in Fahrenheit or as JSON. */
const REPEATED = /^(temperature_f|ext_temperature_f\/\d+|ext_temperatures(_f)?|ext_humidities)$/;
const DISCONNECTED_PROBE = 999;

export function decodeShellyGen1({ key: device, path, payload, declared }: RoutedMessage): Report[] {
  if (REPEATED.test(path)) return [];
  const value = parsePayload(payload);
  const json = asObject(value);
  if (path === 'online') return availabilityReport(device, value);
  if (path === 'announce') return [{ device, ...metaOf({ model: json['model'], software: json['fw_ver'] }) }];
  // Remember the temperature scale, because battery sensors publish in the unit that their display is set to.
  const scale = path === 'sensor/unit' ? asText(value) : temperatureScale(json);
  if (scale !== undefined) declared.set('scale', scale);
  const isDisconnected = path.startsWith('ext_') && parseValue(value) === DISCONNECTED_PROBE;
  const fields =
    path === 'info'
      ? mapFields(leavesOf(json), INFO).filter(({ name }) => name !== undefined)
      : leavesOf(isDisconnected ? null : value, path.replaceAll('/', '.')).map(channelField);
  const invalid = leavesOf(json).filter((leaf) => leaf.value === false && leaf.source.endsWith('.is_valid'));
  for (const field of fields) {
    // The value gets another name than its flag, so a gateway could not pair them later.
    if (invalid.some(({ source }) => field.source.endsWith(source.replace(/is_valid$/, 'value')))) field.value = null;
    const hasScale = /^sensor\.temperature$|\.(tmp|target_t)\.value$/.test(field.source);
    if (hasScale && declared.get('scale') === 'F') field.unit = '°F';
  }
  // `overpower` means that the relay has switched itself off.
  if (value === 'overpower' && /^relay\/\d+$/.test(path)) {
    const relay = channelName('relay', Number(path.slice('relay/'.length)));
    return [{ device, values: { [relay]: false, [`${relay}.error`]: value } }];
  }
  return reportOf({ device }, fields);
}

function temperatureScale(json: JsonObject): string | undefined {
  return asText(leavesOf(json).find(({ source }) => source.endsWith('tmp.units'))?.value);
}

function channelField(field: Field): Field {
  const [, component = field.source, channel = '0', rest = ''] = /^(\w+)\.(\d+)(\..+)?$/.exec(field.source) ?? [];
  const [name, unit] = QUANTITIES.get(component + rest) ?? [];
  return { ...field, name: name && channelName(name, Number(channel)), unit };
}

/**
 * Appends a 1-based channel number, except for the first. Shelly counts channels from 0; add-on sensors (from 100) keep their
 * number.
 */
export function channelName(name: string, channel: number): string {
  return channel === 0 ? name : `${name}_${channel < 100 ? channel + 1 : channel}`;
}

/** The channel of a field that `channelName` has named, or that kept its source name, such as `light.0`. */
export function channelOf(field: string): number {
  const [, separator, digits = '0'] = /([_.:])(\d+)/.exec(field) ?? [];
  return separator === '_' && Number(digits) < 100 ? Number(digits) - 1 : Number(digits);
}
