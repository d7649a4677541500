import { fieldName } from '../../../protocol/index.ts';
import { availabilityIfDevice, confirmDevice } from '../../availability.ts';
import { asObject, asText, type JsonObject, parseObject, type RoutedMessage, tryParse } from '../../decoder.ts';
import { type Field, leavesOf, quantities, type Report, reportOf } from '../../fields.ts';
import { channelName } from '../shelly-gen1/decode.ts';

/* https://shelly-api-docs.shelly.cloud/gen2/General/Notifications */

/** Keyed by `component.field`, or by the field alone for any component. */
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
  consumed: ['consumed.energy', 'Wh'],
  total_act_ret: ['returned.energy', 'Wh'],
  total_act_ret_energy: ['returned.energy', 'Wh'],
});
/** Metric names that only one component can have, so their fields need no `id` to pin the stored name. */
const UNCONTESTED = /^(relay|input|uptime|signal_strength)$/;
/** Identifies energy meters, whose `temperature:0` is the board's. On an H&T or Wall Display it is the room's; add-ons start at 100. */
const METER_COMPONENT = /^(em1?(data)?|pm1):/;
const METER_MODEL = /^shelly-?(pro|mini)?-?(3?em|pm)/i;
const OMITTED = /^(id|source)$|(^|\.)(tF$|minute_ts$|x?by_minute\.)/;

export function decodeShellyGen2(message: RoutedMessage): Report[] {
  const { key: device, path, payload } = message;
  if (path === 'online') return availabilityIfDevice(message);
  // Reject malformed messages only under the default `shelly…` prefix; any other prefix may belong to another program.
  const isShelly = /^shelly/i.test(device);
  const json = isShelly ? parseObject(payload) : asObject(tryParse(payload));
  const isStatus = path !== 'events/rpc';
  if (isStatus && !isShelly && !['id', 'cfg_rev', 'sta_ip'].some((key) => key in json)) return [];
  const components = isStatus ? { [path.slice('status/'.length)]: json } : asObject(json['params']);
  const isMeter = detectMeter(message, Object.keys(components), asText(json['src']) ?? device);
  const reports = isStatus
    ? reportOf({ device }, componentFields(path.slice('status/'.length), json, isMeter))
    : notificationReports(device, json, isMeter);
  // A sleeping sensor reports at least this often, in seconds. A device that stays awake omits the period, or sends 0.
  const period = asObject(components['sys'])['wakeup_period'];
  const described = typeof period === 'number' && period > 0 && { meta: { reportIntervalMs: period * 1_000 } };
  return reports.map((report) => ({ ...report, ...described, ...confirmDevice(message) }));
}

/** Whether the device is an energy meter. The answer is remembered, because each component may report in a separate message. */
function detectMeter({ declared }: RoutedMessage, components: string[], model: string): boolean {
  if (!METER_MODEL.test(model) && !components.some((component) => METER_COMPONENT.test(component))) {
    return components.includes('temperature:0') && declared.get('isMeter') === true;
  }
  try {
    declared.set('isMeter', true);
  } catch {
    // Ignore a full decoder state store, so that the reading is still stored.
  }
  return true;
}

function notificationReports(device: string, { method, params }: JsonObject, isMeter: boolean): Report[] {
  const { ts: time, events, ...components } = asObject(params);
  if (method === 'NotifyStatus' || method === 'NotifyFullStatus') {
    const fields = Object.entries(components).flatMap(([component, status]) =>
      componentFields(fieldName(component), status, isMeter),
    );
    return reportOf({ device, time }, fields);
  }
  if (method !== 'NotifyEvent' || !Array.isArray(events)) return [];
  return events.map(asObject).flatMap(({ component, event, ts = time }) => {
    const isButton = asText(event)?.endsWith('_push');
    return reportOf({ device, time: ts }, isButton ? [{ source: `${asText(component)}.event`, value: event }] : []);
  });
}

/** Converts a component's status to fields. Components without an id are services, such as `sys`, `cloud` and `mqtt`. */
function componentFields(component: string, status: unknown, isMeter: boolean): Field[] {
  const [type, id] = component.split(':');
  const { battery, external, aenergy, ret_aenergy } = asObject(status);
  // A sensor on USB power reports an empty battery compartment as 0%.
  const lacksBattery = asObject(external)['present'] === true && asObject(battery)['percent'] === 0;
  const leaves = leavesOf(status);
  // `aenergy` is the sum of both directions, so it is the consumption only until the device has returned energy.
  const [bothWh, returnedWh] = [Number(asObject(aenergy)['total']), Number(asObject(ret_aenergy)['total'])];
  if (returnedWh > 0 && bothWh >= returnedWh)
    leaves.push({ source: 'consumed', value: Number((bothWh - returnedWh).toFixed(3)) });
  return leaves.flatMap(({ source: field, value }): Field[] => {
    if (lacksBattery && field.startsWith('battery.')) return [];
    const phase = /^[abcn]_/.test(field) ? `${field[0]}.` : '';
    const [name, unit] = QUANTITIES.get(field.slice(phase.length)) ?? QUANTITIES.get(`${type}.${field}`) ?? [];
    const source = `${component}.${field}`;
    if (field.startsWith('timer_')) return value === null ? [] : [{ source, value, role: 'diagnostic' }];
    if (isMeter && source === 'temperature:0.tC')
      return [{ source, name: 'device_temperature', id: `${component}.device_temperature`, value }];
    if (name !== undefined) {
      const stored = phase + channelName(name, Number(id ?? 0));
      return [{ source, name: stored, id: UNCONTESTED.test(name) ? undefined : source, value, unit }];
    }
    return id === undefined || type === 'script' || OMITTED.test(field) ? [] : [{ source, value }];
  });
}
