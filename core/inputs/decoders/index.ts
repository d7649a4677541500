import type { Descriptor } from '../descriptor.ts';
import { collectd } from './collectd/index.ts';
import { esphome } from './esphome/index.ts';
import { homeAssistant } from './homeassistant/index.ts';
import { homie } from './homie/index.ts';
import { chirpstack, ttn } from './lorawan/index.ts';
import { openMqttGateway } from './openmqttgateway/index.ts';
import { rtl433 } from './rtl-433/index.ts';
import { shellyGen1 } from './shelly-gen1/index.ts';
import { shellyGen2 } from './shelly-gen2/index.ts';
import { sparkplug } from './sparkplug/index.ts';
import { tasmota } from './tasmota/index.ts';
import { zigbee2mqtt } from './zigbee2mqtt/index.ts';

/** The built-in decoders, in the order in which their topics are tried. */
export const DECODERS = [
  tasmota,
  zigbee2mqtt,
  rtl433,
  openMqttGateway,
  ttn,
  chirpstack,
  homie,
  sparkplug,
  shellyGen2,
  shellyGen1,
  homeAssistant,
  esphome,
  collectd,
] as const;

export type Convention = (typeof DECODERS)[number]['name'];
export const CONVENTIONS: readonly Convention[] = DECODERS.map(({ name }) => name);

export function descriptorOf(name: Convention): Descriptor<Convention> {
  return DECODERS[CONVENTIONS.indexOf(name)] as Descriptor<Convention>;
}
