// Turns a copy of a site's data folder into an independent site with a new site key. Each step is idempotent and the previous site keys are
// deleted last, so running the command again finishes an interrupted separation.
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pino } from 'pino';
import { brokerConfigSchema } from '../../../broker/config/config.ts';
import { openBrokerData } from '../../../broker/wiring/broker-data.ts';
import { generatePassword } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { existsMirrored, readMirrored, syncDirectory, writeMirrored } from '../../../core/base/files/index.ts';
import { loadSecrets, rotatedKeys, saveEngines, saveSecrets, updateKeys } from '../../../core/site/local-mesh/index.ts';
import type { OfflineKv } from '../../../gateway/cluster/bootstrap/index.ts';
import { StateStore } from '../../../gateway/cluster/crdt/index.ts';
import { RESTORE_POLICIES } from '../../../gateway/features/restore.ts';
import { markSeparated } from '../../../server/engines/separated.ts';
import { createSite } from '../../../server/enrol.ts';
import { ownRecord } from '../../../server/folder.ts';
import { type NodeSetup, partConfigs } from '../../../server/plan.ts';
import { refuse } from '../../../server/refuse.ts';
import { partId, removedParts } from '../../../server/roster.ts';
import { DEPS } from '../../clients/site.ts';
import { reencrypted, separateKeys } from './separate-keys.ts';

/**
 * Files to delete from the gateway, store and console folders, with their mirror copies. They hold the original site's credentials, caches
 * that depend on its keys, and progress in its cluster.
 */
const PART_FILES = /^(ledger\.key|(accounts(-\d)?|sessions|shards|kv-copy|engine-progress)\.json)/;
const SITE_FILES = /^(config|(operator\.key|mesh\.json)(\.mirror)?)$/;
const deps = { ...DEPS, log: pino({ level: 'silent' }) };

/** Makes a copied data folder an independent site. It edits the folder in place, to keep queued readings and pending switch timers. */
export async function separateFolder(setup: NodeSetup, kv: OfflineKv, keepStore: boolean): Promise<void> {
  const { dataDir, state, settings } = setup;
  const own = ownRecord(state);
  const gatewayDir = join(dataDir, partId(own, 'gateway'));
  const secrets = await updateKeys(dataDir, (keys) => rotatedKeys(keys, deps.clock.wallMs(), 0));
  await separateKeys(kv, secrets);
  await saveEngines(dataDir, keepStore ? { store: settings.engines?.store } : {});
  await markSeparated(dataDir, keepStore);
  await reencryptAccounts({ ...setup, secrets });
  await dropCollections(join(gatewayDir, 'state'));
  for (const { secretFiles = [], droppedFiles = [] } of RESTORE_POLICIES) {
    for (const file of secretFiles.map((name) => join(gatewayDir, name)))
      if (existsMirrored(file)) await writeMirrored(file, reencrypted(String(readMirrored(file)), secrets));
    for (const name of droppedFiles) await removeFrom(gatewayDir, new RegExp(`^${name}`));
  }

  for (const role of ['gateway', 'store', 'console'] as const)
    await removeFrom(join(dataDir, partId(own, role)), PART_FILES);
  await removeFrom(dataDir, SITE_FILES);
  await removeFrom(join(dataDir, 'node'), /^(?!node\.json)/);
  const nodes = state.nodes.map((node) => (node === own ? node : { ...node, isRemoved: true }));
  const drainedBrokers = removedParts(nodes, 'broker');
  // An empty `keyPin` means that the node has no key pair yet, as after a restore or `lattice up`. Its identity is created at startup.
  if (own.keyPin !== '') await createSite(dataDir, { siteId: randomUUID(), own: own.number, nodes, drainedBrokers });

  for (const user of [secrets.operator, secrets.reader]) if (user) user.password = generatePassword();
  await saveSecrets(dataDir, { ...secrets, previousSiteKeys: undefined, serverKey: undefined });
  await loadSecrets(dataDir);
}

/**
 * Re-encrypts the accounts with the new site key by opening the broker's journal. The broker only logs a failure to do so. To detect one,
 * this opens the journal again without the previous keys, and throws DISK_FAILED if the number of readable accounts differs.
 */
async function reencryptAccounts(setup: NodeSetup): Promise<void> {
  const config = {
    ...brokerConfigSchema.parse(partConfigs(setup).broker),
    ack: 'local',
    accounts: [] as never[],
  } as const;
  async function accountsWith(previousSiteKeys: typeof config.previousSiteKeys) {
    const { store, authenticator } = await openBrokerData({ ...config, previousSiteKeys }, deps);
    await store.close();
    return authenticator.directory.records.size;
  }
  if ((await accountsWith(config.previousSiteKeys)) !== (await accountsWith([])))
    throw new LatticeError('DISK_FAILED', 'The accounts were not saved. Check the disk, and repeat the command.');
}

async function dropCollections(directory: string): Promise<void> {
  const newReplica = () => refuse(`${directory} is damaged. Copy the folder again while its site is stopped.`);
  const [stampMs, turn] = [() => Math.round(deps.clock.wallMs()), async () => {}];
  const store = await StateStore.open({ directory, newReplica, stampMs, turn, log: deps.log }, deps);
  for (const collection of RESTORE_POLICIES.flatMap(({ droppedState = [] }) => droppedState))
    for (const doc of [...store.state.docs(collection)])
      for (const { leaf } of [...doc.leaves()]) store.state.write({ collection, key: doc.key, leaf }, undefined);
  await store.checkpoint(store.state.vector(), turn).finally(() => store.close());
}

async function removeFrom(folder: string, names: RegExp): Promise<void> {
  if (!existsSync(folder)) return;
  for (const name of readdirSync(folder)) if (names.test(name)) await rm(join(folder, name), { recursive: true });
  await syncDirectory(folder);
}
