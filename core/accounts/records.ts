import type { MqttClient } from 'mqtt';
import { type AccountRecord, accountTopic, encodeAccount, escapeUsername } from '../auth/index.ts';
import { LatticeError } from '../errors/index.ts';
import { type AccountScope, accountFilters, applyAccountMessage } from './messages.ts';
import { readRetained } from './retained.ts';

/* Both functions need a client that is logged in as ADMIN_USERNAME. */

/** Merges one broker's account records into the directory. */
export async function readAccounts(client: MqttClient, scope: AccountScope): Promise<void> {
  for (const [topic, payload] of await readRetained(client, accountFilters(scope.site)))
    applyAccountMessage(scope, topic, payload);
}

/** Resolves once the record is durable at every broker. Rejects with PUBLISH_REFUSED. */
export async function writeAccount(
  clients: readonly MqttClient[],
  { site, siteKey }: { site: string; siteKey: string },
  name: string,
  record: AccountRecord,
): Promise<void> {
  const topic = accountTopic(site, escapeUsername(name));
  const payload = encodeAccount(siteKey, topic, record);
  await Promise.all(clients.map((client) => client.publishAsync(topic, payload, { qos: 1, retain: true })));
  const retained = await Promise.all(clients.map((client) => readRetained(client, [topic])));
  if (retained.every((messages) => messages.get(topic)?.equals(payload))) return;
  const cause = 'another command changed it at the same time';
  throw new LatticeError('PUBLISH_REFUSED', `A broker did not keep the account ${name}: ${cause}.`);
}
