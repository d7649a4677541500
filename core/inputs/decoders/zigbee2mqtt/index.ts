import type { Descriptor } from '../../descriptor.ts';
import { decodeZigbee2mqtt, ZIGBEE2MQTT_RULES } from './decode.ts';

/**
 * Matches Tuya devices, which get no auto-off timer (`on_time`): Zigbee2MQTT either drops it for them, or treats it as a delayed toggle.
 * See https://github.com/Koenkk/zigbee2mqtt/issues/22182
 */
const TUYA = /^(?:tuya|_T[YZ]|TS\d{3})/i;
/** Models known to switch off after `on_time`: IKEA outlets and Hue plugs. Some others ignore it (Zigbee2MQTT issues 27913 and 32478). */
const TIMED_MODELS = [
  /^E(?:160[3x]|170[2-9]|1710|1902|22[01x]4|2206|222[034]|22xx)(?:\/|$)/,
  /^(?:929002240(?:401|7|8)|9290024426|929003050(?:601|9)|8718699689308|8719514342361)$/,
];

export const zigbee2mqtt: Descriptor<'zigbee2mqtt'> = {
  name: 'zigbee2mqtt',
  title: 'Zigbee2MQTT',
  // No `key` group, so a hub's topics share one shard: the bridge's messages concern all of its devices.
  topics: [/^zigbee2mqtt\/(?!bridge(?!\/(?:devices|groups|info|state)$)(?:\/|$)|.*\/[sg]et(?:\/|$))(?<path>[^/].*)$/],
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
    timer(address, output, seconds, { manufacturer = '', model = '', zigbeeModel = '' }) {
      if ([manufacturer, model, ...zigbeeModel.split('/')].some((name) => TUYA.test(name))) return undefined;
      // For an output such as `state_l1`, put the Zigbee endpoint (`l1`) in the topic instead of the payload's key, so that the endpoint
      // applies to `on_time` as well as to `state`.
      const topic = `${address}${output.slice('state'.length).replace('_', '/')}/set`;
      // Send a plain ON first, because Zigbee2MQTT does not publish the device's new state after a command with `on_time`.
      const requests = [{ state: 'ON' }, { state: 'ON', on_time: seconds, off_wait_time: 0 }];
      return {
        on: requests.map((request) => ({ topic, payload: JSON.stringify(request) })),
        release: [],
        isUncertain: !TIMED_MODELS.some((pattern) => pattern.test(model)),
        caveat: 'A Zigbee plug does not confirm its timer, so test yours once.',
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
    '  include_device_information: true',
    'availability:',
    '  enabled: true',
    'advanced:',
    '  last_seen: ISO_8601',
  ],
  isHub: true,
};
