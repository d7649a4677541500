import type { MqttClient } from 'mqtt';
import { escapeUsername } from '../../auth/index.ts';
import { readRetained } from './retained.ts';

/* After a site key rotation, brokers retain the id of the key that each device last logged in with. */

export function keyUseFilter(site: string): string {
  return `lattice/v1/${site}/key-use/+`;
}

export function keyUseTopic(site: string, device: string): string {
  return keyUseFilter(site).slice(0, -1) + escapeUsername(device);
}

/** Pairs of device and key id. The client must be logged in as ADMIN_USERNAME. */
export async function readKeyUse(client: MqttClient, site: string): Promise<[string, string][]> {
  const prefix = keyUseTopic(site, '');
  const messages = [...(await readRetained(client, [keyUseFilter(site)]))];
  return messages.map(([topic, keyId]) => [decodeURIComponent(topic.slice(prefix.length)), keyId.toString()]);
}
