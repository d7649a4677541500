import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { INPUTS } from '../../../core/operations/inputs.ts';
import type { Site } from './site.ts';

/** Reads channels of an id and a value, as most vendors' codecs do. */
const CODEC = `
const CHANNELS = { 1: ['temperature', 10], 2: ['humidity', 1], 3: ['pressure', 10] };
function decodeUplink({ bytes }) {
  const data = {};
  for (let at = 0; at < bytes.length; at += 3) {
    const [name, divisor] = CHANNELS[bytes[at]];
    data[name] = ((bytes[at + 1] << 24) >> 16 | bytes[at + 2]) / divisor;
  }
  return { data };
}`;

export function frameOf(temperature: number, humidity: number, pressure: number): Buffer {
  const values = [10 * temperature, humidity, 10 * pressure].map(Math.round);
  return Buffer.from(values.flatMap((value, at) => [at + 1, value >> 8, value & 0xff]));
}

export async function addCodec(site: Site): Promise<Site> {
  await callGateways(site.endpoints, INPUTS.add, { body: { rule: { topic: 'frames/{device}', codec: CODEC } } });
  return site;
}
