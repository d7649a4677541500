import type { Descriptor } from '../../descriptor.ts';
import { decodeOpenMqttGateway } from './decode.ts';

export const openMqttGateway: Descriptor<'openmqttgateway'> = {
  name: 'openmqttgateway',
  title: 'OpenMQTTGateway',
  topics: [
    /^[^/]+\/[^/]+\/(?<path>BT|RTL_433|LORA)toMQTT\/(?<key>.+)$/,
    /^[^/]+\/(?<key>[^/]+)\/(?!(?:BT|LORA|RF|RLS|LOG|WebUI|SSD1306|ONOFF|SERIAL)to)(?<path>\w+)toMQTT(?:\/(?<sensor>.+))?$/,
    /^home\/(?<key>[^/]+)\/(?<path>LWT)$/,
  ],
  decode: decodeOpenMqttGateway,
  publish: ['home/%u/#', 'home/presence/%u', 'home/internal/#', 'homeassistant/#'],
  subscribe: ['home/%u/#', 'home/internal/#', '+/+/433toMQTT', '+/+/IRtoMQTT'],
  place: "Enter the login in the gateway's Wi-Fi portal, with",
  settings: ({ username }) => [`Gateway name: ${username}`, 'MQTT base topic: home/'],
  isHub: true,
};
