import { isObject, parsePayload } from '../../../protocol/index.ts';
import { availabilityIfDevice, confirmDevice } from '../../availability.ts';
import { asObject, type JsonObject, metaOf, type RoutedMessage } from '../../decoder.ts';
import { type Field, leavesOf, mapFields, quantities, type Report, reportOf } from '../../fields.ts';
import { rtl433Reports } from '../rtl-433/decode.ts';

/* https://docs.openmqttgateway.com/use/sensors.html; Bluetooth fields are those of the Theengs decoder. */

const QUANTITIES = quantities({
  tem: ['temperature'],
  hum: ['humidity'],
  pres: ['pressure'],
  pa: ['pressure', 'Pa'],
  lux: ['illuminance'],
  moi: ['moisture'],
  fer: ['fertility', 'µS/cm'],
  batt: ['battery'],
  volt: ['voltage'],
  rssi: ['signal_strength'],
});
const SYSTEM = quantities({
  uptime: ['uptime'],
  rssi: ['signal_strength'],
  tempc: ['cpu_temperature'],
  freemem: ['freemem', 'B'],
});
const OMITTED =
  /^(id|mac|(mac|adv)_type|name|brand|model(_id)?|type|addr|res|(service|manufacturer)data(uuid)?|cidc|acts|cont|track|prmac|encr|unixtime|UTCtime)$/;
/** Fields that every Bluetooth advertisement has, even a passing phone's, so they alone do not indicate a sensor. */
const RADIO = new Set(['rssi', 'txpower', 'distance']);

export function decodeOpenMqttGateway(message: RoutedMessage): Report[] {
  const { key: device, path, captures, payload, receivedMs } = message;
  if (path === 'LWT') return availabilityIfDevice(message);
  const value = parsePayload(payload);
  const json = asObject(value);
  if (path === 'RTL_433') return json['model'] === 'status' ? [] : rtl433Reports(json, receivedMs);
  // Ignore bare values, which repeat the JSON message field by field.
  if (!isObject(value)) return [];
  const time = json['unixtime'] ?? json['UTCtime'];
  if (path === 'SYS') {
    const fields = mapFields(leavesOf(json), SYSTEM).filter(({ name }) => name !== undefined);
    const meta = metaOf({ model: json['env'], software: json['version'] });
    return reportOf({ device, time, ...meta, ...confirmDevice(message) }, fields);
  }
  const fields = fieldsOf(json);
  if (path === 'BT' || path === 'LORA') {
    const isUnknown = json['model_id'] === undefined && fields.every(({ source }) => RADIO.has(source));
    if (isUnknown || json['type'] === 'RMAC') return [];
    const meta = metaOf({ name: json['name'], manufacturer: json['brand'], model: json['model_id'] });
    return reportOf({ device, time, ...meta }, fields);
  }
  const sensor = captures['sensor']?.replaceAll('/', '.') ?? path;
  const wired = fields.map((field) => ({ ...field, name: `${sensor}.${field.name ?? field.source}` }));
  return reportOf({ device, time, ...confirmDevice(message) }, wired);
}

function fieldsOf(json: JsonObject): Field[] {
  return mapFields(leavesOf(json), QUANTITIES).flatMap((field) => {
    if (OMITTED.test(field.source)) return [];
    if (field.source === 'pres' && json['type'] === 'TIRE') return [{ ...field, name: 'pressure_bar', unit: 'bar' }];
    const [isTemperature, scale, probe] = /^temp([cf]?)(\d?)$/.exec(field.source) ?? [];
    if (!isTemperature) return [field];
    if (scale === 'f' && `tempc${probe}` in json) return [];
    const unit = scale === 'f' || (scale === '' && json['unit'] === 'F') ? '°F' : '°C';
    return [{ ...field, name: probe === '' ? 'temperature' : `temperature_${probe}`, unit }];
  });
}
