import { isObject, type PayloadRules, parsePayload, parseTimestamp, READING_LIMITS } from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import { asObject, type JsonObject, metaOf, parseObject, type Report, type RoutedMessage } from '../../decoder.ts';
import { reportOf } from '../../fields.ts';
import { declareDevices, hubReports, noteMember } from './bridge.ts';
import { type Properties, stateFields } from './exposes.ts';
import { seenReports } from './last-seen.ts';

/* https://www.zigbee2mqtt.io/guide/usage/mqtt_topics_and_messages.html */

export const ZIGBEE2MQTT_RULES: PayloadRules = { constant: /^(?:voltage|last_seen)$/, ignored: /(?!)/ };

export function decodeZigbee2mqtt(message: RoutedMessage): Report[] {
  const { path, payload, declared } = message;
  if (path === 'bridge/devices') return declareDevices(message);
  if (!path.includes('/')) return stateReports(message, path, parseObject(payload));
  const value = parsePayload(payload);
  if (path === 'bridge/state') return hubReports(declared, asObject(value)['state'] ?? value);
  const device = path.slice(0, path.lastIndexOf('/'));
  const attribute = path.slice(device.length + 1);
  if (attribute === 'availability') {
    const reports = availabilityReport(device, asObject(value)['state'] ?? value);
    return reports.map((report) => ({ ...report, ...noteMember(declared, device, report.availability === 'offline') }));
  }
  // An object is the state of a device whose name has slashes; a bare value is one attribute (zigbee2mqtt's `output: attribute`).
  if (isObject(value)) return stateReports(message, path, value);
  // Skip the topics for Home Assistant's triggers, which repeat a field of the state message.
  return ['action', 'click', 'last_seen'].includes(attribute)
    ? []
    : stateReports(message, device, { [attribute]: value });
}

function stateReports(message: RoutedMessage, device: string, state: JsonObject): Report[] {
  const fields = stateFields(state, message.declared.of(device).get<Properties>('properties'));
  const { manufacturerName: manufacturer, model, softwareBuildID: software } = asObject(state['device']);
  const report = { device, ...noteMember(message.declared, device), ...metaOf({ manufacturer, model, software }) };
  const seenMs = parseTimestamp(state['last_seen'], 'UTC') ?? 0;
  return seenMs < READING_LIMITS.pastWallMs ? reportOf(report, fields) : seenReports(message, report, fields, seenMs);
}
