import type { Descriptor } from '../../descriptor.ts';
import { decodeTasmota, TASMOTA_RULES } from './decode.ts';

export const tasmota: Descriptor<'tasmota'> = {
  name: 'tasmota',
  title: 'Tasmota',
  topics: [
    /^tele\/(?<name>(?<key>[^/]+)(?:\/.+)?)\/(?<path>SENSOR|STATE|ENERGY|LWT|INFO1)$/,
    /^stat\/(?<name>(?<key>[^/]+)(?:\/.+)?)\/(?<path>POWER\d*|STATUS(?:8|10|11))$/,
    /^(?<key>[^/]+)\/tele\/(?<path>SENSOR|STATE|LWT|INFO1)$/,
    /^(?<key>[^/]+)\/stat\/(?<path>POWER\d*|STATUS(?:8|10|11))$/,
  ],
  decode: decodeTasmota,
  payloadRules: TASMOTA_RULES,
  publish: ['tele/%u/#', 'stat/%u/#', 'cmnd/%u/#', 'tasmota/discovery/#'],
  subscribe: ['cmnd/%u/#', 'cmnd/tasmotas/#', 'cmnd/%c_fb/#'],
  place: "Run this in Tasmota's console",
  settings: ({ host, port, username, password }) => [
    `Backlog MqttHost ${host}; MqttPort ${port}; MqttUser ${username}; MqttPassword ${password}; Topic ${username}; SetOption52 1; TelePeriod 60`,
  ],
};
