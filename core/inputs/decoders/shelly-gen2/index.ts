import type { Descriptor } from '../../descriptor.ts';
import { decodeShellyGen2 } from './decode.ts';

export const shellyGen2: Descriptor<'shelly-gen2'> = {
  name: 'shelly-gen2',
  title: 'Shelly Gen2 and later',
  topics: [
    /^(?:shellies\/)?(?<key>.+)\/(?<path>events\/rpc|status\/(?:[a-z][a-z\d]*:\d+|sys|wifi))$/,
    /^(?!shellies\/)(?<key>.+)\/(?<path>online)$/,
  ],
  decode: decodeShellyGen2,
  publish: ['%u/#', 'shellies/announce'],
  subscribe: ['%u/#', 'shellies/command'],
  place: 'Enter the login under Settings > MQTT, with',
  settings: ({ address, username }) => [
    `Server: ${address}`,
    `MQTT prefix: ${username}`,
    'RPC status notifications: on',
  ],
};
