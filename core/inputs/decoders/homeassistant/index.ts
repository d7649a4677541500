import type { Descriptor } from '../../descriptor.ts';

export const homeAssistant: Descriptor<'homeassistant'> = {
  name: 'homeassistant',
  title: 'Home Assistant discovery',
  // Matches only discovery messages, which name the state topics. Those of zigbee2mqtt and Lattice itself are excluded.
  topics: [
    /^homeassistant\/(?<path>(?:device|sensor|binary_sensor|switch|number|select)\/(?!0x[\da-f]{16}\/|lattice_)(?<key>[^/]+)(?:\/[^/]+)?)\/config$/,
  ],
  // A no-op: ../../discovery.ts does the decoding, because it needs the other decoders' topics.
  decode: () => [],
  publish: ['%u/#', 'homeassistant/#'],
  subscribe: ['%u/#', 'homeassistant/status'],
  place: "Enter the login in the firmware's MQTT settings, with",
  settings: ({ address, username }) => [
    `Server: ${address}`,
    `Base topic: ${username}`,
    'Home Assistant discovery: on, with the prefix homeassistant',
  ],
  isHub: true,
};
