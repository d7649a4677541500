import { migrateMembers } from '../../../../migrations/zigbee2mqtt.ts';
import { isObject, type PayloadRules, parsePayload, parseTimestamp, READING_LIMITS } from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import { asObject, type JsonObject, metaOf, parseObject, type RoutedMessage } from '../../decoder.ts';
import { type Report, reportOf } from '../../fields.ts';
import { Identities } from '../../identities.ts';
import { declareDevices, declareGroups, declareNames, hubReports, inSlices, isMember, noteMember } from './bridge.ts';
import { type Properties, stateFields } from './exposes.ts';
import { seenReports } from './last-seen.ts';
import { ieeeAddressOf, withIdentity } from './sender.ts';

/* https://www.zigbee2mqtt.io/guide/usage/mqtt_topics_and_messages.html */

export const ZIGBEE2MQTT_RULES: PayloadRules = { constant: /^(?:voltage|last_seen|ieeeAddr)$/, ignored: /(?!)/ };

export function decodeZigbee2mqtt(message: RoutedMessage): Report[] {
  const { path, payload, declared } = message;
  migrateMembers(declared);
  if (path === 'bridge/devices') return inSlices(message, declareDevices);
  if (path === 'bridge/groups') return inSlices(message, declareGroups);
  if (path === 'bridge/info') return inSlices(message, declareNames);
  if (!path.includes('/')) return stateReports(message, path, parseObject(payload));
  const value = parsePayload(payload);
  if (path === 'bridge/state') return hubReports(declared, asObject(value)['state'] ?? value);
  const device = path.slice(0, path.lastIndexOf('/'));
  const attribute = path.slice(device.length + 1);
  if (attribute === 'availability') return availabilityReports(message, device, asObject(value)['state'] ?? value);
  // An object is the state of a device whose name has slashes; a bare value is one attribute (zigbee2mqtt's `output: attribute`).
  if (isObject(value)) return stateReports(message, path, value);
  // Skip the topics for Home Assistant's triggers, which repeat a field of the state message.
  return ['action', 'click', 'last_seen'].includes(attribute)
    ? []
    : stateReports(message, device, { [attribute]: value });
}

function availabilityReports(message: RoutedMessage, name: string, state: unknown): Report[] {
  const [{ declared }, identities] = [message, new Identities(message)];
  const identity = identities.named(name);
  const device = identity?.device ?? identities.unidentified(name);
  return availabilityReport(device, state).flatMap((report) => {
    const isOffline = report.availability === 'offline';
    if (identity || isOffline || !declared.get('hasAddresses') || isMember(declared.of(device)))
      return withIdentity({ ...report, ...noteMember(declared, device, isOffline) }, identity, message);
    // An unknown name may be a known device's new one, so wait for its state.
    declared.set('defersOnline', true);
    return [];
  });
}

function stateReports(message: RoutedMessage, name: string, state: JsonObject): Report[] {
  const [{ declared, topic, path }, identities] = [message, new Identities(message)];
  const { manufacturerName: manufacturer, model, softwareBuildID: software, ieeeAddr } = asObject(state['device']);
  const id = ieeeAddressOf(ieeeAddr) ?? (name.length === 18 ? ieeeAddressOf(name) : undefined);
  const identity = id === undefined ? identities.named(name) : identities.note(id, name);
  const device = identity?.device ?? identities.unidentified(name);
  const own = declared.of(device);
  const fields = stateFields(state, own.get<Properties>('properties'));
  // zigbee2mqtt does not repeat the availability of a device that left the network and has returned.
  const isOnline = !isMember(own) && (identity?.isRenamed || own.isKnown('isOffline') || declared.get('defersOnline'));
  const described =
    'device' in state ? (own.get<object>('description') ?? metaOf({ manufacturer, model, software })) : {};
  const report = withIdentity({ device, ...noteMember(declared, device), ...described }, identity, message);
  if (isOnline) report.availability = 'online';
  if (device !== name) {
    const base = topic.slice(0, -path.length);
    report.topics = [base + device + path.slice(name.length), ...(isMember(declared.of(name)) ? [] : [topic])];
    report.route ??= { from: base + device, to: base + name, named: base + name };
  }
  const seenMs = parseTimestamp(state['last_seen'], 'UTC') ?? 0;
  return seenMs < READING_LIMITS.pastWallMs ? reportOf(report, fields) : seenReports(message, report, fields, seenMs);
}
