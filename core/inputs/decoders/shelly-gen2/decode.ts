import { fieldName } from '../../../protocol/index.ts';
import { availabilityIfDevice, confirmDevice } from '../../availability.ts';
import {
  asObject,
  asText,
  type JsonObject,
  parseObject,
  type Report,
  type RoutedMessage,
  tryParse,
} from '../../decoder.ts';
import { type Field, leavesOf, quantities, reportOf } from '../../fields.ts';
import { channelName } from '../shelly-gen1/decode.ts';

/* https://shelly-api-docs.shelly.cloud/gen2/General/Notifications */

/** By `component.field`, or by the field alone for any component. */
const QUANTITIES = quantities({
  'switch.output': ['relay'],
  'input.state': ['input'],
  'sys.uptime': ['uptime'],
  'wifi.rssi': ['signal_strength'],
  tC: ['temperature'],
  rh: ['humidity'],
  lux: ['illuminance'],
  'temperature.tC': ['device_temperature'],
  'battery.percent': ['battery'],
  'battery.V': ['voltage'],
  voltage: ['voltage'],
  current: ['current'],
  total_current: ['current'],
  apower: ['power'],
  act_power: ['power'],
  total_act_power: ['power'],
  aprt_power: ['apparent_power'],
  total_aprt_power: ['apparent_power'],
  pf: ['power_factor'],
  freq: ['frequency'],
  'aenergy.total': ['energy', 'Wh'],
  total_act: ['energy', 'Wh'],
  total_act_energy: ['energy', 'Wh'],
  'ret_aenergy.total': ['returned.energy', 'Wh'],
  total_act_ret: ['returned.energy', 'Wh'],
  total_act_ret_energy: ['returned.energy', 'Wh'],
});
const OMITTED = /^(id|source)$|(^|\.)(tF$|minute_ts$|x?by_minute\.)/;

export function decodeShellyGen2(message: RoutedMessage): Report[] {
  const { key: device, path, payload } = message;
  if (path === 'online') return availabilityIfDevice(message);
  // The prefix is free, so only the default one proves that a malformed message is a Shelly's.
  const isShelly = /^shelly/i.test(device);
  const json = isShelly ? parseObject(payload) : asObject(tryParse(payload));
  const isStatus = path !== 'events/rpc';
  if (isStatus && !isShelly && !['id', 'cfg_rev', 'sta_ip'].some((key) => key in json)) return [];
  const reports = isStatus
    ? reportOf({ device }, componentFields(path.slice('status/'.length), json))
    : notificationReports(device, json);
  return reports.map((report) => ({ ...report, ...confirmDevice(message) }));
}

function notificationReports(device: string, { method, params }: JsonObject): Report[] {
  const { ts: time, events, ...components } = asObject(params);
  if (method === 'NotifyStatus' || method === 'NotifyFullStatus') {
    const fields = Object.entries(components).flatMap(([component, status]) =>
      componentFields(fieldName(component), status),
    );
    return reportOf({ device, time }, fields);
  }
  if (method !== 'NotifyEvent' || !Array.isArray(events)) return [];
  return events.map(asObject).flatMap(({ component, event, ts = time }) => {
    const isButton = asText(event)?.endsWith('_push');
    return reportOf({ device, time: ts }, isButton ? [{ source: `${asText(component)}.event`, value: event }] : []);
  });
}

/** Components without an id are services, such as `sys`, `cloud` and `mqtt`. */
function componentFields(component: string, status: unknown): Field[] {
  const [type, id] = component.split(':');
  return leavesOf(status).flatMap(({ source: field, value }) => {
    const phase = /^[abcn]_/.test(field) ? `${field[0]}.` : '';
    const [name, unit] = QUANTITIES.get(field.slice(phase.length)) ?? QUANTITIES.get(`${type}.${field}`) ?? [];
    const source = `${component}.${field}`;
    if (name !== undefined) return [{ source, name: phase + channelName(name, Number(id ?? 0)), value, unit }];
    return id === undefined || type === 'script' || OMITTED.test(field) ? [] : [{ source, value }];
  });
}
