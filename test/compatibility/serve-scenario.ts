import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { entryOf } from '../../bin/launcher/entry.js';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { TestMesh } from '../support/mesh.ts';
import { type Archive, archiveData, extractData, fixturePath } from './releases.ts';
import { command, connectTo } from './scenario.ts';

/* A `lattice serve` site as an owner would set it up. Recorded fixtures depend on these values: add, but do not change. */

export const HOUR_MS = 3_600_000;
export const HISTORY_START_MS = Date.UTC(2026, 0, 1);
/** Three hours of readings, ten minutes apart. They are published for `freezer` and imported for `cellar`. */
export const HISTORY = Array.from({ length: 18 }, (_, index) => ({
  ts: HISTORY_START_MS + (index * HOUR_MS) / 6,
  temperature: -40 + index,
}));
export const KEY = '5a'.repeat(32);
const READ_COMMANDS = ['user list', 'alert list', 'kv get app/ --prefix', 'audit list'];

export interface RecordedSite {
  /** Valid logins, by user name. */
  passwords: Record<string, string>;
  /** Logins that were removed or replaced. */
  revoked: Record<string, string>;
  /** JSON output, by command line. */
  outputs: Record<string, unknown[]>;
  /** How many readings of `meter`, numbered from 0 in `v`, were acknowledged before the kill. */
  acknowledged: number;
}

export async function prepareNode(entry?: string): Promise<TestMesh> {
  return Object.assign(await TestMesh.prepare(), { command: 'serve' }, entry && { entry });
}

/** Starts a node, with the fixtures' encryption key if `isEncrypted`. The caller removes the returned folder of the key. */
export async function startNode(node: TestMesh, isEncrypted: boolean): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-key-'));
  writeFileSync(join(folder, 'key'), KEY, { mode: 0o600 });
  await node.up(...(isEncrypted ? ['--encryption-key-file', join(folder, 'key')] : []));
  return folder;
}

export function recordedSite<Site = RecordedSite>(release: string, file: Archive): Site {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-recorded-'));
  try {
    extractData(release, folder, file);
    return JSON.parse(readFileSync(join(folder, 'recorded.json'), 'utf8'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export async function publishAs(
  node: TestMesh,
  { passwords }: Pick<RecordedSite, 'passwords'>,
  username: string,
  messages: [topic: string, payload: string][],
): Promise<void> {
  const { client } = await connectTo(node, { username, password: passwords[username]! });
  for (const [topic, payload] of messages) await client.publishAsync(topic, payload, { qos: 1 });
  await client.endAsync();
}

export async function rows(node: TestMesh, query: string): Promise<unknown[][]> {
  return (await queryStore(node.endpoints, query))[0]?.values ?? [];
}

/** Sets up a site with the release's checkout, backs up the plain one, kills it under load and archives its folder. */
export async function recordServe(checkout: string, release: string, isEncrypted: boolean): Promise<void> {
  const node = await prepareNode(entryOf(checkout));
  const scratch = await startNode(node, isEncrypted);
  try {
    const site = await addAccounts(node);
    await command(node, 'alert', 'add', 'thaw', '--when', 'temperature > -15', '--device', 'freezer');
    await command(node, 'kv', 'put', 'app/plan', 'Küche');
    await addReadings(node, site, scratch);
    await command(node, 'device', 'set', 'freezer', '--label', 'Tiefkühler', '--location', 'Cold room');
    for (const line of READ_COMMANDS) site.outputs[line] = await command(node, ...line.split(' '));
    if (!isEncrypted) await command(node, 'backup', fixturePath(release, 'site.backup'), '--force');
    await killUnderLoad(node, site);
    writeFileSync(join(node.dataDir, 'recorded.json'), JSON.stringify(site, null, 2));
    archiveData(node.dataDir, fixturePath(release, isEncrypted ? 'serve-encrypted.tar.gz' : 'serve.tar.gz'));
  } finally {
    await node.destroy();
    rmSync(scratch, { recursive: true });
  }
}

export async function addAccounts(node: TestMesh): Promise<RecordedSite> {
  const issue = async (line: string): Promise<string> =>
    ((await command(node, ...line.split(' ')))[0] as { password: string }).password;
  const revoked = { freezer: await issue('device add freezer'), sold: await issue('device add sold') };
  await command(node, 'device', 'remove', 'sold', '--yes');
  const passwords = {
    operator: node.endpoints.password,
    freezer: await issue('device rotate freezer'),
    meter: await issue('device add meter'),
    boiler: await issue('device add boiler --kind homie'),
    grafana: await issue('user add grafana'),
  };
  return { passwords, revoked, outputs: {}, acknowledged: 0 };
}

async function addReadings(node: TestMesh, site: RecordedSite, scratch: string): Promise<void> {
  // Publish the unit without the retain flag, so that only the gateway's stored declarations remember it.
  await publishAs(node, site, 'boiler', [
    ['homie/boiler/tank/temperature/$unit', '°F'],
    ['homie/boiler/tank/temperature', '212'],
  ]);
  const topic = 'mesh/v1/home/freezer/state';
  await publishAs(
    node,
    site,
    'freezer',
    HISTORY.map((reading) => [topic, JSON.stringify(reading)]),
  );
  await eventually(
    async () => {
      await command(node, 'jobs', 'run', 'rollups');
      assert.equal((await rows(node, `SELECT * FROM "1h".reading WHERE device = 'freezer'`)).length, 3);
    },
    90_000,
    2_000,
  );
  const lines = HISTORY.map(
    ({ ts, temperature }) => `reading,device=cellar,site=home temperature=${temperature} ${ts - 24 * HOUR_MS}000000`,
  );
  writeFileSync(join(scratch, 'cellar.lp'), lines.join('\n'));
  await command(node, 'store', 'import', join(scratch, 'cellar.lp'));
}

/** Kills the node right after a PUBACK, so that the last readings exist only in the broker's journal. */
export async function killUnderLoad(node: TestMesh, site: RecordedSite): Promise<void> {
  const { client } = await connectTo(node, { username: 'meter', password: site.passwords['meter']! });
  const publish = (): Promise<unknown> =>
    client.publishAsync('mesh/v1/home/meter/state', JSON.stringify({ v: site.acknowledged++ }), { qos: 1 });
  for (let round = 0; round < 30; round++) await Promise.all(Array.from({ length: 20 }, publish));
  process.kill(node.pid, 'SIGKILL');
  client.end(true);
  await node.interrupt();
}
