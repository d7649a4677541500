import { randomUUID } from 'node:crypto';
import { dirname, join } from 'node:path';
import { pino } from 'pino';
import { stringify } from 'yaml';
import { brokerConfigSchema } from '../../../broker/config/config.ts';
import { decodeRecord } from '../../../broker/persistence/state/index.ts';
import { openBrokerData } from '../../../broker/wiring/broker-data.ts';
import { makePrivateDirectory, writeFileAtomic, writeProtectedFile } from '../../../core/base/files/index.ts';
import { systemRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  coordinatorIn,
  loadSecrets,
  loadSettings,
  planMesh,
  readCounts,
  readEngines,
  readSecrets,
  readSiteName,
  rekeyTrial,
  saveCounts,
  saveEngines,
  withNewNamespace,
} from '../../../core/site/local-mesh/index.ts';
import { TRIAL_FILE, TRIAL_NOTICE } from '../../../core/site/trial/index.ts';
import { lossMark } from '../../../gateway/cluster/audit-log/index.ts';
import { writeSeed } from '../../../gateway/cluster/bootstrap/index.ts';
import type { KeyValue } from '../../../gateway/cluster/coordination/index.ts';
import { restored } from '../../../gateway/features/restore.ts';
import { withRestoreTime } from '../../../gateway/features/users/console-sessions.ts';
import type { Logins } from '../../../gateway/jobs/backups/index.ts';
import type { BackupRecord } from '../archive.ts';
import { applyRevocations } from '../snapshots/revocations.ts';
import { restoreSequences } from './sequences.ts';

const ONE_NODE = { brokers: 1, gateways: 1, stores: 1 };
/** Files that stay unencrypted even in an encrypted data folder. */
const READABLE_FILE = /^(settings\.yaml|layout\.json|network\.json|.*\.crt)$/;
const COMMITS_IN_FLIGHT = 200;
const decoded = (data: string): Buffer => Buffer.from(data, 'base64');

/**
 * Builds a data folder, except for its store, from a backup's records. The first gateway gets the shared state and the
 * artifacts; further ones replicate them after the start. What `known` has revoked stays revoked. A backup that stays sealed gives a new
 * site of the same name.
 */
export async function rebuildFolder(
  dataDir: string,
  records: AsyncIterable<BackupRecord>,
  options: { singleNode: boolean; trial?: boolean },
  known: Logins[],
): Promise<void> {
  const write = async (name: string, data: Buffer): Promise<void> => {
    await makePrivateDirectory(dirname(join(dataDir, name)));
    await (READABLE_FILE.test(name) ? writeFileAtomic : writeProtectedFile)(join(dataDir, name), data);
  };
  const parts = { site: '', atMs: 0, retained: [] as Buffer[], keys: [] as KeyValue[] };
  const state: Buffer[] = [];
  let isSealed = false;
  let revision = 0;
  let hasExternalStore = false;
  for await (const record of records) {
    if (record.type === 'site') hasExternalStore = record.externalStore !== undefined;
    if (record.type === 'site') Object.assign(parts, { site: record.site, atMs: Date.parse(record.createdAt) });
    if (record.type === 'sealed') isSealed = true;
    if (record.type === 'file') await write(record.name, decoded(record.data));
    if (record.type === 'chunk' && record.data !== undefined)
      await write(`gateway-1/artifacts/${record.hash}`, decoded(record.data));
    if (record.type === 'retained') parts.retained.push(decoded(record.data));
    if (record.type === 'state') state.push(decoded(record.data));
    if (record.type === 'key') parts.keys.push(...restored({ ...record, leaseId: '' }, options));
    if (record.type === 'revision') revision = record.revision;
  }
  if (isSealed) {
    await loadSecrets(dataDir, parts.site);
    return options.trial ? markTrial(dataDir) : undefined;
  }
  const { keys, retained } = await applyRevocations(dataDir, parts, known);
  await write('gateway-1/state/checkpoint', Buffer.concat(state));
  if (options.trial) await markTrial(dataDir);
  // Uses a new etcd prefix or ZooKeeper path, so that the backup's keys stay apart from the original site's.
  const engines = readEngines(dataDir);
  if (coordinatorIn(engines)) await saveEngines(dataDir, withNewNamespace(engines, randomUUID()));
  const counts = options.singleNode ? ONE_NODE : (readCounts(dataDir) ?? ONE_NODE);
  await saveCounts(dataDir, counts);
  const { brokers, gateways } = planMesh({ ...counts, devices: 0, demo: false });
  const nowMs = Math.round(systemClock.wallMs());
  for (const { id } of gateways) {
    await makePrivateDirectory(join(dataDir, id));
    await writeSeed(join(dataDir, id), withRestoreTime(keys, nowMs).concat(lossMark(keys)), revision);
    // Saves the time of the restore. Automations treat all earlier time as an outage, since the backup's device states may be outdated.
    await writeFileAtomic(join(dataDir, id, 'restored'), String(nowMs));
  }
  await restoreSequences(dataDir, gateways, hasExternalStore && !options.trial);
  // Restores the retained messages to every broker, so that each knows the revoked passwords before it accepts a client.
  for (const { id } of brokers) await restoreRetained(dataDir, id, retained);
  if (options.trial) await rekeyTrial(dataDir);
}

async function restoreRetained(dataDir: string, id: string, records: readonly Buffer[]): Promise<void> {
  const config = brokerConfigSchema.parse({
    id,
    site: readSiteName(dataDir),
    siteKey: readSecrets(dataDir)?.siteKey,
    dataDir: join(dataDir, id),
    listen: { port: 0 },
    limits: { retainedMessagesMax: records.length + 1, retainedBytesMax: Number.MAX_SAFE_INTEGER },
  });
  const { store } = await openBrokerData(config, {
    clock: systemClock,
    random: systemRandom(),
    log: pino({ level: 'silent' }),
  });
  try {
    for (let from = 0; from < records.length; from += COMMITS_IN_FLIGHT) {
      await Promise.all(
        records.slice(from, from + COMMITS_IN_FLIGHT).map((record) => store.commit(decodeRecord(record))),
      );
    }
  } finally {
    await store.close();
  }
}

/** Marks a restored folder as a trial copy. Removes the engines and folders that it may not use, so that it can start without them. */
export async function markTrial(dataDir: string): Promise<void> {
  await writeFileAtomic(join(dataDir, TRIAL_FILE), `${TRIAL_NOTICE}\n`);
  await saveEngines(dataDir, {});
  const { file, sections } = loadSettings(dataDir);
  for (const section of Object.values(sections))
    for (const key of ['store', 'copies', 'agreement', 'dataDir']) delete Object(section)[key];
  await writeFileAtomic(file, stringify(sections));
}
