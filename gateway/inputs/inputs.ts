import { type Convention, createInputRouter, type InputsConfig } from '../../core/inputs/index.ts';
import type { InputDecoder, PayloadRules } from '../../core/protocol/index.ts';
import { type DeclarationStore, Declarations, volatileStore } from './declarations.ts';
import type { Decoder, RoutedMessage } from './decoder.ts';
import { decodeEsphome } from './decoders/esphome.ts';
import { decodeHomie } from './decoders/homie.ts';
import { decodeChirpstack, decodeTtn } from './decoders/lorawan.ts';
import { decodeOpenMqttGateway } from './decoders/openmqttgateway.ts';
import { decodeRtl433 } from './decoders/rtl-433.ts';
import { decodeByRule } from './decoders/rule.ts';
import { decodeShellyGen1 } from './decoders/shelly-gen1.ts';
import { decodeShellyGen2 } from './decoders/shelly-gen2.ts';
import { decodeSparkplug } from './decoders/sparkplug.ts';
import { decodeTasmota, TASMOTA_RULES } from './decoders/tasmota.ts';
import { decodeZigbee2mqtt, ZIGBEE2MQTT_RULES } from './decoders/zigbee2mqtt.ts';

const DECODERS: Record<Convention, Decoder> = {
  tasmota: decodeTasmota,
  zigbee2mqtt: decodeZigbee2mqtt,
  rtl_433: decodeRtl433,
  openmqttgateway: decodeOpenMqttGateway,
  ttn: decodeTtn,
  chirpstack: decodeChirpstack,
  homie: decodeHomie,
  sparkplug: decodeSparkplug,
  'shelly-gen2': decodeShellyGen2,
  'shelly-gen1': decodeShellyGen1,
  esphome: decodeEsphome,
};

/** By input. Messages of the other inputs are decoded one by one. */
export const PAYLOAD_RULES: ReadonlyMap<string | undefined, PayloadRules> = new Map<Convention, PayloadRules>([
  ['tasmota', TASMOTA_RULES],
  ['zigbee2mqtt', ZIGBEE2MQTT_RULES],
]);

/** The decoder of all topics outside `mesh/v1/`. */
export function createInputs(config: InputsConfig, store: DeclarationStore = volatileStore()): InputDecoder {
  const routeOf = createInputRouter(config);
  const recentStore = volatileStore();
  return ({ topic, payload, receivedMs, account }) => {
    const route = routeOf(topic);
    if (route === undefined) return undefined;
    const { input, key, captures } = route;
    const path = captures['path'] ?? '';
    // An empty payload only clears a retained message.
    if (payload.byteLength === 0 && !path.endsWith('$unit')) return [];
    // With the account in the scope, nobody can declare units or aliases for another's device.
    const scope = `${input}/${account}/${key}`;
    const declared = new Declarations(store, scope);
    const recent = new Declarations(recentStore, scope);
    const message: RoutedMessage = { key, path, captures, payload, receivedMs, declared, recent };
    const reports = input === 'rule' ? decodeByRule(route.rule, message) : DECODERS[input](message);
    return reports.map((report) => Object.assign(report, { input }));
  };
}
