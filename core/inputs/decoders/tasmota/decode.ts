import {
  type FieldIssue,
  fnv1a,
  isObject,
  type PayloadRules,
  parsePayload,
  payloadText,
} from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import {
  asObject,
  asText,
  type JsonObject,
  joinLevels,
  metaOf,
  parseObject,
  type RoutedMessage,
  tryParse,
} from '../../decoder.ts';
import { type Field, leavesOf, mapFields, quantities, type Report, reportOf } from '../../fields.ts';
import { Identities } from '../../identities.ts';
import { resolveLocalTime } from '../../local-time.ts';
import { sensorFields } from './sensors.ts';
import { declareFromDiscovery, declareFromResult, relayState } from './state-text.ts';
import { commandPrefix, zigbeeAddress } from './switching.ts';

/* https://tasmota.github.io/docs/JSON-Status-Responses/ */

const STATE = quantities({ UptimeSec: ['uptime'], 'Wifi.Signal': ['signal_strength'], Vcc: ['Vcc', 'V'] });
/**
 * In Zigbee reports, Power is the on/off state and Illuminance is logarithmic. Tasmota does not apply a meter's divisors, so
 * RMSCurrent and the energy counters have no known unit (xdrv_23_zigbee_5_1_attributes.ino).
 */
const ZIGBEE = quantities({
  Temperature: ['temperature'],
  Humidity: ['humidity'],
  Pressure: ['pressure'],
  Illuminance: ['illuminance_raw'],
  BatteryPercentage: ['battery'],
  BatteryVoltage: ['voltage'],
  Power: ['relay'],
  ActivePower: ['power'],
  ApparentPower: ['apparent_power'],
  RMSVoltage: ['voltage'],
  LinkQuality: ['linkquality'],
});
const ZIGBEE_COUNTER = /^(EnergyTotal|CurrentSumm\w+)$/;
/** Zigbee energy counters have 48 bits, and Tasmota sends them as hexadecimal strings. */
const HEXADECIMAL = /^0x0*[\dA-F]{1,12}$/i;
const RELAY = /^POWER(\d*)$/;
/** By default, Tasmota publishes a relay change on RESULT and then on POWER. An equal POWER message within this time is a duplicate. */
const COPY_MS = 1_000;
const STATE_OMITTED = /^(Time|Epoch|Uptime|Sleep(Mode)?|Hostname|IPAddress|Wifi\.(AP|B?SSId|Mode|Downtime))$/;
const STATE_DIAGNOSTIC = /^(UptimeSec|Heap|LoadAvg|MqttCount|Vcc|Battery\w*)$|^(Wifi|Ethernet|Berry)\./;

export const TASMOTA_RULES: PayloadRules = {
  constant: /^(?:TempUnit|PressureUnit|SpeedUnit|Name|Device|Endpoint)$/,
  bound: /^(?:Id|Address)$/,
  ignored: /^(?:mac|TotalStartTime|Uptime|SleepMode|Hostname|IPAddress|B?SSId|Downtime)$/,
  time: { keys: ['Time', 'Epoch'], resolve: resolveLocalTime },
};

/** Some drivers, such as TuyaMCU, publish a change at once and without its unit, so the device's last stated unit is remembered. */
const DEFAULTS: Record<string, string> = { TempUnit: 'C', PressureUnit: 'hPa' };

export function decodeTasmota(message: RoutedMessage): Report[] {
  const { key, path, captures, payload, receivedMs } = message;
  const { root, name = key } = captures;
  const deviceOf = (topic: string): string => joinLevels((root === undefined ? topic : `${root}/${topic}`).split('/'));
  const device = deviceOf(name);
  if (path === 'LWT') return availabilityReport(device, tryParse(payload));
  if (path === 'config') {
    declareFromDiscovery(message, asObject(tryParse(payload)));
    return [];
  }
  if (path === 'RESULT') return resultReport(message, device);
  if (path.startsWith('POWER')) return powerReport(message, device);
  const outer = parseObject(payload);
  const json = asObject(outer['StatusSNS'] ?? outer['StatusSTS'] ?? outer['Info1'] ?? outer);
  if (path === 'INFO1') return [{ device, ...metaOf({ model: json['Module'], software: json['Version'] }) }];
  const time = json['Epoch'] ?? (message.isUndated ? json['Time'] : resolveLocalTime(json['Time'], receivedMs));
  if (path === 'STATE' || path === 'STATUS11') return stateReport(message, { device, time }, json);
  const zigbee = zigbeeNodes(json);
  const units: Record<string, string> = {};
  const unitOf = (unitKey: string): string => (units[unitKey] ??= unitInForce(message, json, unitKey) ?? '');
  if (zigbee.length === 0) return reportOf({ device, time }, sensorFields(json, unitOf));
  return zigbee.flatMap(([id, node]) => {
    const nodeName = asText(node['Name']) ?? id;
    // Reports have only the short address. It survives a rename, and the name survives a change of address.
    const shortAddress = asText(node['Device']);
    const identity =
      shortAddress === undefined ? undefined : new Identities(message).noteEither(shortAddress, nodeName);
    const stored = identity?.device ?? nodeName;
    const report: Report = {
      device: `${deviceOf(key)}.${stored}`,
      time,
      ...(identity?.isRenamed && metaOf({ name: nodeName })),
    };
    const named = zigbeeAddress(message, nodeName, shortAddress ?? id);
    const bridge = named.slice(0, named.length - nodeName.length);
    if ('Power' in node) report.address = bridge + stored;
    if (identity) report.route = { from: bridge + stored, to: bridge + shortAddress, named };
    return zigbeeReport(report, node);
  });
}

/**
 * Reads only the relay states from a command's response on RESULT. A device set to publish only JSON (`SetOption90 1`) sends no POWER
 * message, so this response is its only confirmation of a switch command.
 */
function resultReport(message: RoutedMessage, device: string): Report[] {
  const json = asObject(tryParse(message.payload));
  declareFromResult(message, json);
  declareUnitFromResult(message, json);
  const relays = Object.entries(json).filter(
    ([key, value]) => RELAY.test(key) && typeof value === 'string' && !value.startsWith('Blink '),
  );
  const states = Object.fromEntries(relays);
  if (relays.length > 0) message.recent.set(device, [fnv1a(JSON.stringify(states)), message.receivedMs]);
  return stateReport(message, { device }, states);
}

function powerReport(message: RoutedMessage, device: string): Report[] {
  const { path, payload, recent, receivedMs } = message;
  const state = parsePayload(payload);
  const [result, resultMs = 0] = recent.get<[hash: number, atMs: number]>(device) ?? [];
  if (result !== undefined) recent.set(device, undefined);
  const isCopy =
    Math.abs(receivedMs - resultMs) <= COPY_MS &&
    result === fnv1a(JSON.stringify(isObject(state) ? state : { [path]: payloadText(payload) }));
  return stateReport(message, { device, ...(isCopy && { isCopy }) }, isObject(state) ? state : { [path]: state });
}

function stateReport(message: RoutedMessage, report: Report, json: JsonObject): Report[] {
  const issues: FieldIssue[] = [];
  const leaves = leavesOf(json).filter(({ source }) => !STATE_OMITTED.test(source));
  const fields = mapFields(leaves, STATE).map((field): Field => {
    if (STATE_DIAGNOSTIC.test(field.source)) return { ...field, role: 'diagnostic' };
    const relay = RELAY.exec(field.source)?.[1];
    if (relay === undefined) return field;
    const name = Number(relay) > 1 ? `relay_${relay}` : 'relay';
    return { ...field, name, value: relayState(message, name, field.value, issues) };
  });
  return reportOf({ ...report, issues }, fields);
}

/** Extracts the Zigbee devices from `{"ZbReceived":{"0x1234":{…}}}`. Tasmota options can remove either wrapping level. */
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
  const fields = mapFields(leavesOf(readings), ZIGBEE).map((field): Field => {
    const source = field.source + suffix;
    const name = (field.name ?? field.source) + suffix;
    // Give voltage and power fields an id, which pins their stored names: battery and mains voltage stay apart, and a series stored
    // under the source name continues.
    if (/Voltage$|.Power$/.test(field.source)) return { ...field, source, name, id: field.name && source };
    if (!ZIGBEE_COUNTER.test(field.source)) return { ...field, name };
    const { value } = field;
    const isHexadecimal = typeof value === 'string' && HEXADECIMAL.test(value);
    return { source, value: isHexadecimal ? Number(value) : value, role: 'counter' };
  });
  return reportOf(report, fields);
}

/** The unit under a key such as `TempUnit`: the message's own, or else the one that the device last stated. */
function unitInForce(message: RoutedMessage, json: JsonObject, key: string): string | undefined {
  const stated = asText(json[key]);
  const declared = key in DEFAULTS ? message.declaredFor?.(commandPrefix(message)) : undefined;
  if (stated === undefined) return declared?.get(key);
  try {
    declared?.set(key, stated === DEFAULTS[key] ? undefined : stated);
  } catch {
    // A message that states its unit is stored even if the decoder state store is full.
  }
  return stated;
}

/** Reads the response to `SetOption8`, which switches to Fahrenheit. */
function declareUnitFromResult(message: RoutedMessage, json: JsonObject): void {
  const isOn = relayState(message, '', json['SetOption8'] ?? null, []);
  if (typeof isOn === 'boolean') unitInForce(message, { TempUnit: isOn ? 'F' : 'C' }, 'TempUnit');
}
