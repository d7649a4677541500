import { decodeRecord } from '../../../broker/persistence/state/index.ts';
import { accountKeyOf, accountTopic, decodeAccount } from '../../../core/auth/index.ts';
import { splitLines } from '../../../core/base/bytes/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { openAtGateways } from '../../../core/clients/gateway-client/index.ts';
import { ADMIN } from '../../../core/operations/admin.ts';
import { MEASUREMENTS, meshDelivery } from '../../../core/protocol/index.ts';
import { type Endpoints, loadEndpoints, readSecrets } from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { snapshotRecordSchema } from '../../../gateway/admin/index.ts';
import { gatewayStatus } from '../../clients/gateway-api.ts';

/* The KV keys and measurements that an unused site may hold. Anything else counts as user data, even if a later feature wrote it. */
const FIRST_RUN_KEY =
  /^lattice\/(addresses$|alerts\/v1\/(problems\/|events\/|head$)|backups|jobs\/|ledger\/|users\/|site\/(?!prices|meters)|retention$)/;
const OWN_MEASUREMENTS: unknown[] = [MEASUREMENTS.broker, MEASUREMENTS.gateway, MEASUREMENTS.probe, 'lattice_store'];

/**
 * Why the site that runs in `dataDir` may not be replaced, such as "it has readings"; undefined if it is still empty. The first operator
 * account and the site's settings do not count as data. Never rejects. If the site has no readings, this downloads its state to look for
 * other data, which the audit log records as a backup.
 */
export async function whyNotEmpty(dataDir: string): Promise<string | undefined> {
  try {
    const endpoints = loadEndpoints(dataDir);
    if (endpoints.nodes?.length !== 1) return 'it is not a single node';
    if (endpoints.stores?.length !== 1 || endpoints.etcd || endpoints.zookeeper) return 'it uses an external engine';
    return (await findReadings(endpoints)) ?? (await findRecords(endpoints, readSecrets(dataDir)?.siteKey ?? ''));
  } catch (error) {
    return `it is stopped or does not respond (${messageOf(error)})`;
  }
}

async function findReadings(endpoints: Endpoints): Promise<string | undefined> {
  const statuses = await Promise.all(endpoints.gateways.map((gateway) => gatewayStatus(endpoints, gateway)));
  const delivery = meshDelivery(statuses);
  if (!delivery?.origins.length || delivery.origins.some(({ state }) => state !== 'up'))
    return 'its queued readings are unknown';
  const names = async (what: string) => (await queryStore(endpoints, `SHOW ${what}`))[0]?.values?.flat() ?? [];
  const hasReadings =
    delivery.counts.received > 0 ||
    statuses.some(({ devices, deadLetters }) => devices || deadLetters) ||
    (await names('DATABASES')).some((name) => name !== endpoints.store.db) ||
    (await names('MEASUREMENTS')).some((name) => !OWN_MEASUREMENTS.includes(name));
  return hasReadings ? 'it has readings' : undefined;
}

async function findRecords(endpoints: Endpoints, siteKey: string): Promise<string | undefined> {
  const { body } = await openAtGateways(endpoints, ADMIN.snapshot, {});
  let operators = 0;
  for await (const line of splitLines(body as AsyncIterable<Uint8Array>)) {
    const record = snapshotRecordSchema.parse(JSON.parse(line));
    if (record.type === 'key' && !FIRST_RUN_KEY.test(record.key)) return 'it has rules or other records';
    if (record.type === 'chunk') return 'it has artifacts';
    if (record.type !== 'retained') continue;
    const message = decodeRecord(Buffer.from(record.data, 'base64'));
    if (message.kind !== 'retained' || !message.topic.startsWith(accountTopic(endpoints.site, '')))
      return 'it has devices or retained messages';
    if (message.topic === accountTopic(endpoints.site, endpoints.username)) continue;
    if (decodeAccount(accountKeyOf(siteKey), message.topic, message.payload).role !== 'operator' || ++operators > 1)
      return 'it has devices or users';
  }
  return undefined;
}
