export const CONVENTIONS = [
  'tasmota',
  'zigbee2mqtt',
  'rtl_433',
  'openmqttgateway',
  'ttn',
  'chirpstack',
  'homie',
  'sparkplug',
  'shelly-gen2',
  'shelly-gen1',
  'esphome',
] as const;
export type Convention = (typeof CONVENTIONS)[number];

/**
 * The topics that brokers journal and gateways decode, tried in the order of CONVENTIONS. Commands, logs and bridge topics match
 * none. The group `key` selects the shard, so messages that depend on each other must agree on it. `path` is for the decoder.
 */
export const CONVENTION_TOPICS: Record<Convention, readonly RegExp[]> = {
  tasmota: [
    /^tele\/(?<name>(?<key>[^/]+)(?:\/.+)?)\/(?<path>SENSOR|STATE|ENERGY|LWT|INFO1)$/,
    /^stat\/(?<name>(?<key>[^/]+)(?:\/.+)?)\/(?<path>POWER\d*|STATUS(?:8|10|11))$/,
    /^(?<key>[^/]+)\/tele\/(?<path>SENSOR|STATE|LWT|INFO1)$/,
    /^(?<key>[^/]+)\/stat\/(?<path>POWER\d*|STATUS(?:8|10|11))$/,
  ],
  zigbee2mqtt: [/^zigbee2mqtt\/(?!bridge(?:\/|$)|.*\/[sg]et(?:\/|$))(?<path>(?<key>[^/]+).*)$/],
  rtl_433: [/^rtl_433\/(?:(?<key>[^/]+)\/)?(?<path>events(?:\/.+)?|devices\/[^/]+\/.+)$/],
  openmqttgateway: [
    /^[^/]+\/[^/]+\/(?<path>BT|RTL_433|LORA)toMQTT\/(?<key>.+)$/,
    /^[^/]+\/(?<key>[^/]+)\/(?!(?:BT|LORA|RF|RLS|LOG|WebUI|SSD1306|ONOFF|SERIAL)to)(?<path>\w+)toMQTT(?:\/(?<sensor>.+))?$/,
    /^home\/(?<key>[^/]+)\/(?<path>LWT)$/,
  ],
  ttn: [/^v3\/[^/]+\/devices\/(?<key>[^/]+)\/up$/],
  chirpstack: [/^application\/[^/]+\/device\/(?<key>[\da-fA-F]{16})\/(?:event\/)?(?<path>up|rx|status)$/],
  homie: [
    /^homie\/5\/(?<key>[^/$]+)\/(?<path>\$state|\$description|[^/$]+\/[^/$]+)$/,
    /^homie\/(?!5\/)(?<key>[^/$]+)\/(?<path>\$(?:state|online|name|stats\/(?!interval)\w+)|[^/$]+\/[^/$]+(?:\/\$unit)?)$/,
  ],
  sparkplug: [/^spBv1\.0\/(?<group>[^/]+)\/[ND](?<path>BIRTH|DATA|DEATH)\/(?<key>[^/]+)(?:\/(?<device>[^/]+))?$/],
  'shelly-gen2': [
    /^(?:shellies\/)?(?<key>.+)\/(?<path>events\/rpc|status\/(?:[a-z][a-z\d]*:\d+|sys|wifi))$/,
    /^(?!shellies\/)(?<key>.+)\/(?<path>online)$/,
  ],
  'shelly-gen1': [
    /^shellies(?!.*\/(?:command|set|settings|rpc|debug|mute|unmute|start_self_test)(?:\/|$))\/(?<key>[^/]+)\/(?!status\/)(?<path>.+)$/,
  ],
  esphome: [
    // Discovery messages declare units. Those of zigbee2mqtt and of Lattice itself are not needed.
    /^homeassistant\/(?:sensor|number)\/(?!0x|lattice)(?<key>[^/]+)\/[^/]+\/(?<path>config)$/,
    /^(?!homeassistant\/)(?:esphome\/)?(?<key>[^/]+)\/(?<path>(?:(?:binary_|text_)?sensor|switch|number|select|lock|light)\/[^/]+|(?:fan|cover|valve|climate)\/[^/]+(?:\/\w+)?)\/state$/,
    /^(?!homeassistant\/)(?:esphome\/)?(?<key>[^/]+)\/(?<path>status)$/,
  ],
};
