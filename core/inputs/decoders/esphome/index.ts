import type { Descriptor } from '../../descriptor.ts';
import { decodeEsphome } from './decode.ts';

export const esphome: Descriptor<'esphome'> = {
  name: 'esphome',
  title: 'ESPHome',
  topics: [
    // Discovery messages declare units. Those of zigbee2mqtt and of Lattice itself are not needed.
    /^homeassistant\/(?:sensor|number)\/(?!0x|lattice)(?<key>[^/]+)\/[^/]+\/(?<path>config)$/,
    /^(?!homeassistant\/)(?:esphome\/)?(?<key>[^/]+)\/(?<path>(?:(?:binary_|text_)?sensor|switch|number|select|lock|light)\/[^/]+|(?:fan|cover|valve|climate)\/[^/]+(?:\/\w+)?)\/state$/,
    /^(?!homeassistant\/)(?:esphome\/)?(?<key>[^/]+)\/(?<path>status)$/,
  ],
  decode: decodeEsphome,
  switching: {
    outputs: /^(?:(?:switch|fan)\.[^.]+|light\.[^.]+\.state)$/,
    maintenance: /^switch\.(?:.*[_-])?(?:restart|reboot|neustart|reset|shut_?down|safe[_-]?mode)(?:$|[_-])/,
    addressOf: ({ topic, path }) => topic.slice(0, -`${path}/state`.length),
    defaultAddress: (device) => `${device}/`,
    command(address, output, isOn) {
      const [type, id] = output.split('.');
      const state = isOn ? 'ON' : 'OFF';
      return {
        topic: `${address}${type}/${id}/command`,
        payload: type === 'light' ? JSON.stringify({ state }) : state,
      };
    },
  },
  publish: ['%u/#', 'homeassistant/+/%u/#', 'esphome/discover/%u'],
  subscribe: ['%u/#', 'esphome/discover', 'esphome/ping/%u'],
  place: "Add this to the node's YAML file",
  settings: ({ host, port, username, password }) => [
    'esphome:',
    `  name: '${username}'`,
    '  name_add_mac_suffix: false',
    'mqtt:',
    `  broker: '${host}'`,
    `  port: ${port}`,
    `  username: '${username}'`,
    `  password: '${password}'`,
    // Set the prefix explicitly: the default lacks a node's MAC suffix, and a last will on a forbidden topic fails the login.
    `  topic_prefix: '${username}'`,
  ],
};
