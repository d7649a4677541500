import type { Descriptor } from '../../descriptor.ts';
import { decodeShellyGen1 } from './decode.ts';

export const shellyGen1: Descriptor<'shelly-gen1'> = {
  name: 'shelly-gen1',
  title: 'Shelly Gen1',
  topics: [
    /^shellies(?!.*\/(?:command|set|settings|rpc|debug|mute|unmute|start_self_test)(?:\/|$))\/(?<key>[^/]+)\/(?!status\/)(?<path>.+)$/,
  ],
  decode: decodeShellyGen1,
  publish: ['shellies/%u/#', 'shellies/announce'],
  subscribe: ['shellies/%u/#', 'shellies/command'],
  place: 'Enter the login under Internet & Security > Advanced - Developer Settings, with',
  settings: ({ address, username }) => [`Server: ${address}`, `Custom MQTT prefix: ${username}`],
};
