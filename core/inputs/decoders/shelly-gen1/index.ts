import type { Descriptor } from '../../descriptor.ts';
import { channelOf, decodeShellyGen1 } from './decode.ts';

export const shellyGen1: Descriptor<'shelly-gen1'> = {
  name: 'shelly-gen1',
  title: 'Shelly Gen1',
  topics: [
    /^shellies(?!.*\/(?:command|set|settings|rpc|debug|mute|unmute|start_self_test)(?:\/|$))\/(?<key>[^/]+)\/(?!status\/)(?<path>.+)$/,
  ],
  decode: decodeShellyGen1,
  switching: {
    outputs: /^(?:relay(?:_\d+)?|(?:light|color|white)\.\d+)$/,
    mainOutput: 'relay',
    notPlug: /^(?:roller|light|color|white)\./,
    addressOf: ({ topic, path }) => topic.slice(0, -path.length),
    defaultAddress: (device) => `shellies/${device}/`,
    command: (address, output, isOn) => ({
      topic: `${address}${output.split(/[._]/)[0]}/${channelOf(output)}/command`,
      payload: isOn ? 'on' : 'off',
    }),
  },
  publish: ['shellies/%u/#', 'shellies/announce'],
  subscribe: ['shellies/%u/#', 'shellies/command'],
  place: 'Enter the login under Internet & Security > Advanced - Developer Settings, with',
  settings: ({ address, username }) => [`Server: ${address}`, `Custom MQTT prefix: ${username}`],
};
