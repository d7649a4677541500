import type { Descriptor } from '../../descriptor.ts';
import { decodeZigbee2mqtt, ZIGBEE2MQTT_RULES } from './decode.ts';

export const zigbee2mqtt: Descriptor<'zigbee2mqtt'> = {
  name: 'zigbee2mqtt',
  title: 'Zigbee2MQTT',
  // No `key` group, so a hub's topics share one shard: the bridge's messages concern all of its devices.
  topics: [/^zigbee2mqtt\/(?!bridge(?!\/(?:devices|state)$)(?:\/|$)|.*\/[sg]et(?:\/|$))(?<path>[^/].*)$/],
  decode: decodeZigbee2mqtt,
  payloadRules: ZIGBEE2MQTT_RULES,
  switching: {
    outputs: /^state(?:_\w+)?$/,
    addressOf: ({ topic, path }, device) => topic.slice(0, -path.length) + device,
    defaultAddress: (device) => `zigbee2mqtt/${device}`,
    command: (address, output, isOn) => ({
      topic: `${address}/set`,
      payload: JSON.stringify({ [output]: isOn ? 'ON' : 'OFF' }),
    }),
  },
  publish: ['zigbee2mqtt/#', 'homeassistant/#'],
  subscribe: ['zigbee2mqtt/#', 'homeassistant/#'],
  place: "Add this to zigbee2mqtt's configuration.yaml",
  settings: ({ address, username, password, isTls }) => [
    'mqtt:',
    `  server: ${isTls ? 'mqtts' : 'mqtt'}://${address}`,
    `  user: '${username}'`,
    `  password: '${password}'`,
    'availability:',
    '  enabled: true',
    'advanced:',
    '  last_seen: ISO_8601',
  ],
  isHub: true,
};
