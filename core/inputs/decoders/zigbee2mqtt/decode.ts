import { isObject, type PayloadRules, parsePayload, parseValue } from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import { asObject, type JsonObject, metaOf, parseObject, type Report, type RoutedMessage } from '../../decoder.ts';
import { leavesOf, mapFields, quantities, reportOf } from '../../fields.ts';

/* https://www.zigbee2mqtt.io/guide/usage/mqtt_topics_and_messages.html */

const QUANTITIES = quantities({
  local_temperature: ['temperature'],
  illuminance_lux: ['illuminance'],
  soil_moisture: ['moisture'],
  ac_frequency: ['frequency'],
  power_apparent: ['apparent_power'],
});
const OMITTED = /^(last_seen$|update_available$|(update|device)[.-])/;

export const ZIGBEE2MQTT_RULES: PayloadRules = { constant: /^voltage$/, ignored: /^last_seen$/ };

export function decodeZigbee2mqtt({ key, path, payload }: RoutedMessage): Report[] {
  if (path === key) return stateReport(path, parseObject(payload));
  const value = parsePayload(payload);
  const device = path.slice(0, path.lastIndexOf('/'));
  const attribute = path.slice(device.length + 1);
  if (attribute === 'availability') return availabilityReport(device, asObject(value)['state'] ?? value);
  // A friendly name may have slashes. Bare values come from `output: attribute`.
  if (isObject(value)) return stateReport(path, value);
  // Home Assistant's triggers repeat a field of the state.
  return attribute === 'action' || attribute === 'click' ? [] : stateReport(device, { [attribute]: value });
}

function stateReport(device: string, state: JsonObject): Report[] {
  const fields = mapFields(
    leavesOf(state).filter(({ source }) => !OMITTED.test(source)),
    QUANTITIES,
  );
  for (const field of fields) {
    if (field.source === 'voltage' && isMillivolts(state)) field.unit = 'mV';
    // Before version 2, `illuminance` is the sensor's raw value.
    if (field.source === 'illuminance' && 'illuminance_lux' in state) field.name = 'illuminance_raw';
  }
  const { manufacturerName: manufacturer, model, softwareBuildID: software } = asObject(state['device']);
  return reportOf({ device, ...metaOf({ manufacturer, model, software }) }, fields);
}

/** `voltage` is a battery's in mV or the mains' in V. */
function isMillivolts(state: JsonObject): boolean {
  const isBattery = 'battery' in state && !('power' in state || 'current' in state);
  return Number(parseValue(state['voltage'])) >= (isBattery ? 500 : 1_000);
}
