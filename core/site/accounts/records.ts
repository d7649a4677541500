import type { MqttClient } from 'mqtt';
import {
  type AccountRecord,
  accountKeyOf,
  accountTopic,
  decodeAccount,
  encodeAccount,
  escapeUsername,
  tookEffect,
} from '../../auth/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { type AccountScope, accountFilters, applyAccountMessage } from './messages.ts';
import { readRetained, readRetainedOnce } from './retained.ts';

/* Both functions need a client that is logged in as ADMIN_USERNAME. */

/** Merges one broker's account records into the directory. */
export async function readAccounts(client: MqttClient, scope: AccountScope): Promise<void> {
  for (const [topic, payload] of await readRetained(client, accountFilters(scope.site)))
    applyAccountMessage(scope, topic, payload);
}

/** Resolves once the records are durable at every broker. Rejects with PUBLISH_REFUSED. */
export async function writeAccounts(
  clients: readonly MqttClient[],
  { site, siteKey }: { site: string; siteKey: string },
  records: readonly [name: string, record: AccountRecord][],
): Promise<void> {
  const messages = records.map(([name, record]) => {
    const topic = accountTopic(site, escapeUsername(name));
    return { name, record, topic, payload: encodeAccount(siteKey, topic, record) };
  });
  const topics = messages.map(({ topic }) => topic);
  const publish = (client: MqttClient): Promise<unknown>[] =>
    messages.map(({ topic, payload }) => client.publishAsync(topic, payload, { qos: 1, retain: true }));
  await Promise.all(clients.flatMap(publish));
  const retained = await Promise.all(clients.map((client) => readRetainedOnce(client, topics)));
  const isKept = ({ record, topic, payload }: (typeof messages)[number], kept: Buffer | undefined): boolean => {
    try {
      return (
        kept !== undefined &&
        (kept.equals(payload) || tookEffect(record, decodeAccount(accountKeyOf(siteKey), topic, kept)))
      );
    } catch {
      // The site key has been replaced meanwhile.
      return false;
    }
  };
  const lost = messages.find((message) => !retained.every((kept) => isKept(message, kept.get(message.topic))));
  if (lost === undefined) return;
  const cause = 'another command changed it at the same time';
  throw new LatticeError('PUBLISH_REFUSED', `A broker did not keep the account ${lost.name}: ${cause}.`);
}
