import { LatticeError } from '../../core/errors/index.ts';
import type { Convention } from '../../core/inputs/index.ts';
import { hostPort } from '../../core/net/index.ts';

export interface Login {
  host: string;
  port: number;
  username: string;
  password: string;
  /** The mesh accepts no plaintext. */
  isTls?: boolean;
}

interface Kind {
  /** Everything that the firmware publishes, since a forbidden publish closes its connection. `%u` is the device. */
  publish: string[];
  subscribe: string[];
  /** Where the settings are entered. */
  place: string;
  settings: (login: Login & { address: string }) => string[];
  /** Whether it publishes for other devices. */
  isHub?: true;
}

const KINDS: Record<Convention, Kind> = {
  tasmota: {
    publish: ['tele/%u/#', 'stat/%u/#', 'cmnd/%u/#', 'tasmota/discovery/#'],
    subscribe: ['cmnd/%u/#', 'cmnd/tasmotas/#', 'cmnd/%c_fb/#'],
    place: "Run this in Tasmota's console",
    settings: ({ host, port, username, password }) => [
      `Backlog MqttHost ${host}; MqttPort ${port}; MqttUser ${username}; MqttPassword ${password}; Topic ${username}; SetOption52 1; TelePeriod 60`,
    ],
  },
  zigbee2mqtt: {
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
    ],
    isHub: true,
  },
  esphome: {
    publish: ['%u/#', 'homeassistant/+/%u/#', 'esphome/discover/%u'],
    subscribe: ['%u/#', 'esphome/discover', 'esphome/ping/%u'],
    place: "Add this to the node's YAML file",
    settings: ({ host, port, username, password }) => [
      'esphome:',
      `  name: '${username}'`,
      'mqtt:',
      `  broker: '${host}'`,
      `  port: ${port}`,
      `  username: '${username}'`,
      `  password: '${password}'`,
    ],
  },
  'shelly-gen1': {
    publish: ['shellies/%u/#', 'shellies/announce'],
    subscribe: ['shellies/%u/#', 'shellies/command'],
    place: 'Enter the login under Internet & Security > Advanced - Developer Settings, with',
    settings: ({ address, username }) => [`Server: ${address}`, `Custom MQTT prefix: ${username}`],
  },
  'shelly-gen2': {
    publish: ['%u/#', 'shellies/announce'],
    subscribe: ['%u/#', 'shellies/command'],
    place: 'Enter the login under Settings > MQTT, with',
    settings: ({ address, username }) => [
      `Server: ${address}`,
      `MQTT prefix: ${username}`,
      'RPC status notifications: on',
    ],
  },
  rtl_433: {
    publish: ['rtl_433/#'],
    subscribe: [],
    place: 'Start the receiver with',
    settings: ({ address, username, password, isTls }) => [
      `rtl_433 -M time:unix:usec -F '${isTls ? 'mqtts' : 'mqtt'}://${address},user=${username},pass=${password},events'`,
    ],
    isHub: true,
  },
  openmqttgateway: {
    publish: ['home/%u/#', 'home/presence/%u', 'home/internal/#', 'homeassistant/#'],
    subscribe: ['home/%u/#', 'home/internal/#', '+/+/433toMQTT', '+/+/IRtoMQTT'],
    place: "Enter the login in the gateway's Wi-Fi portal, with",
    settings: ({ username }) => [`Gateway name: ${username}`, 'MQTT base topic: home/'],
    isHub: true,
  },
  ttn: {
    publish: ['v3/+/devices/#'],
    subscribe: [],
    place: 'The Things Stack has its own broker. Bridge to it (docs/devices.md), or forward this topic with the login',
    settings: () => ['v3/+/devices/+/up'],
    isHub: true,
  },
  chirpstack: {
    publish: ['application/#'],
    subscribe: ['application/#'],
    place: 'Add this to chirpstack.toml (version 3: [application_server.integration.mqtt], without json)',
    settings: ({ address, username, password, isTls }) => [
      '[integration.mqtt]',
      `server = "${isTls ? 'ssl' : 'tcp'}://${address}"`,
      `username = "${username}"`,
      `password = "${password}"`,
      'json = true',
    ],
    isHub: true,
  },
  homie: {
    publish: ['homie/%u/#', 'homie/5/%u/#'],
    subscribe: ['homie/%u/#', 'homie/5/%u/#', 'homie/$broadcast/#', 'homie/5/$broadcast/#'],
    place: 'Enter the login in the firmware, with',
    settings: ({ username }) => [`Device id: ${username}`, 'Base topic: homie/'],
  },
  sparkplug: {
    publish: ['spBv1.0/+/+/%u/#'],
    subscribe: ['spBv1.0/+/+/%u/#', 'spBv1.0/STATE/#', 'STATE/#'],
    place: 'Enter the login in the edge node, with',
    settings: ({ username }) => [`Edge node id: ${username}`, 'Primary host id: none', 'Compression: off'],
    isHub: true,
  },
};

/** Topic trees that hold many devices. */
const SHARED_TREE =
  /^(mesh|lattice|home|homeassistant|tele|stat|cmnd|tasmota|zigbee2mqtt|shellies|esphome|rtl_433|v3|application|homie|homie\/5|spBv1\.0)\/#$/;

/** Throws USAGE if the name would grant the topics of other devices. */
export function kindGrants(kind: Convention, device: string): Pick<Kind, 'publish' | 'subscribe'> {
  const named = (filters: string[]): string[] => filters.map((filter) => filter.replace('%u', () => device));
  const { publish, subscribe } = KINDS[kind];
  const shared = named(publish.filter((filter) => filter.includes('%u'))).find((filter) => SHARED_TREE.test(filter));
  if (shared !== undefined) throw new LatticeError('USAGE', `Choose another name: other devices use ${shared}.`);
  return { publish: named(publish), subscribe: named(subscribe) };
}

/** The firmware's settings, alone and with instructions. */
export function kindSetup(
  kind: Convention,
  login: Login,
): { settings: string; text: string; place: string; notes: string[] } {
  const { place, settings, isHub } = KINDS[kind];
  const lines = settings({ ...login, address: hostPort(login.host, login.port) });
  const naming = isHub ? `\n\nIts devices appear as ${login.username}.NAME.` : '';
  const tls = login.isTls ? '\n\nThis mesh accepts only TLS: also turn it on in the firmware, and give it the CA.' : '';
  return {
    settings: lines.join('\n'),
    text: `${place}:\n\n  ${lines.join('\n  ')}${naming}${tls}`,
    place,
    notes: [naming.trim(), tls.trim()].filter(Boolean),
  };
}
