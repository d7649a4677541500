import type { Descriptor } from '../../descriptor.ts';
import { decodeTasmota, TASMOTA_RULES } from './decode.ts';
import { tasmotaSwitching } from './switching.ts';

/** Patterns for a custom FullTopic, with the prefix last or in the middle. A leading `tasmota` is not part of the device's name. */
function fullTopics(prefix: string, paths: string): RegExp[] {
  const start = '^(?!(?:zigbee2mqtt|shellies|homie|homeassistant|rtl_433)/|(?:.*/)?cmnd/)';
  const levels = '[^/]+(?:/[^/]+){0,7}';
  return [
    `${start}(?:tasmota/)?(?<key>${levels})/${prefix}/(?<path>${paths})$`,
    `${start}(?:tasmota|(?<root>${levels}))/${prefix}/(?<name>(?<key>[^/]+)(?:/[^/]+){0,7})/(?<path>${paths})$`,
  ].map((source) => new RegExp(source));
}

export const tasmota: Descriptor<'tasmota'> = {
  name: 'tasmota',
  title: 'Tasmota',
  topics: [
    /^tele\/(?<name>(?<key>[^/]+)(?:\/.+)?)\/(?<path>SENSOR|STATE|ENERGY|LWT|INFO1)$/,
    /^stat\/(?<name>(?<key>[^/]+)(?:\/.+)?)\/(?<path>POWER\d*|RESULT|STATUS(?:8|10|11))$/,
    /^(?<key>[^/]+)\/tele\/(?<path>SENSOR|STATE|LWT|INFO1)$/,
    /^(?<key>[^/]+)\/stat\/(?<path>POWER\d*|RESULT|STATUS(?:8|10|11))$/,
    ...fullTopics('tele', 'SENSOR|STATE|LWT|INFO1'),
    ...fullTopics('stat', 'POWER\\d*|RESULT|STATUS(?:8|10|11)'),
    /^tasmota\/discovery\/(?<key>[^/]+)\/(?<path>config)$/,
  ],
  decode: decodeTasmota,
  payloadRules: TASMOTA_RULES,
  switching: tasmotaSwitching,
  publish: ['tele/%u/#', 'stat/%u/#', 'cmnd/%u/#', 'tasmota/discovery/#'],
  subscribe: ['cmnd/%u/#', 'cmnd/tasmotas/#', 'cmnd/%c_fb/#'],
  place: "Run this in Tasmota's console",
  settings: ({ host, port, username, password, isTls }) => [
    `Backlog MqttHost ${host}; MqttPort ${port}; MqttUser ${username}; MqttPassword ${password}; Topic ${username}; SetOption52 1; TelePeriod 60${isTls ? '; SetOption132 1; SetOption103 1' : ''}`,
  ],
};
