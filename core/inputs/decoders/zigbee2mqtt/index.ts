import type { Descriptor } from '../../descriptor.ts';
import { decodeZigbee2mqtt, ZIGBEE2MQTT_RULES } from './decode.ts';

/** Tuya devices take `on_time` for a delayed toggle: https://github.com/Koenkk/zigbee2mqtt/issues/22182 */
const TUYA = /^(?:tuya|_T[YZ]|TS\d{3})/i;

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
    timer(address, output, seconds, { manufacturer, model }) {
      if (TUYA.test(manufacturer ?? '') || TUYA.test(model ?? '')) return undefined;
      // Name the endpoint in the topic, so that it applies to `on_time` too.
      const topic = `${address}${output.slice('state'.length).replace('_', '/')}/set`;
      // The plain command comes first, so that a rebranded Tuya plug is on when its countdown toggles it.
      const requests = [{ state: 'ON' }, { state: 'ON', on_time: seconds, off_wait_time: 0 }];
      return {
        on: requests.map((request) => ({ topic, payload: JSON.stringify(request) })),
        release: [],
        caveat: 'Some Zigbee plugs ignore the timer, and those made by Tuya take ten times as long. Test yours once.',
      };
    },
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
