import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { allSiteKeys } from '../../../../core/auth/index.ts';
import { cachesOfMesh } from '../../../../core/site/accounts/index.ts';
import { readEngines, readSecrets, saveEngines } from '../../../../core/site/local-mesh/index.ts';
import { readCheckpoint } from '../../../../gateway/cluster/crdt/storage/checkpoint.ts';
import { checkSeparated } from '../../../../server/engines/separated.ts';
import { call } from '../../../compatibility/feature-scenario.ts';
import { connectTo } from '../../../compatibility/scenario.ts';
import { rows } from '../../../compatibility/serve-scenario.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';

type Login = { username: string; password: string };

async function newNode(): Promise<TestNode> {
  const node = await TestNode.prepare();
  onTestFinished(() => node.destroy());
  return node;
}

async function copyOf(node: TestNode): Promise<TestNode> {
  const copy = await newNode();
  await node.interrupt();
  cpSync(node.dataDir, copy.dataDir, { recursive: true, filter: (path) => !basename(path).startsWith('lock-') });
  await node.up();
  return copy;
}

async function logIn(node: TestNode, { username, password }: Login, v?: number): Promise<void> {
  const { client } = await connectTo(node, { username, password });
  if (v) await client.publishAsync('mesh/v1/home/meter/state', JSON.stringify({ v }), { qos: 1 });
  await client.endAsync();
}

const values = async (node: TestNode) => (await rows(node, 'SELECT v FROM reading')).map(([, v]) => v);

/**
 * Gives the site some data. Returns a function which asserts that a copy of the site, after `site separate`, works with that data but has
 * none of the original's keys.
 */
async function furnish(original: TestNode) {
  const webhook = await WebhookReceiver.start();
  onTestFinished(() => webhook.stop());
  const [meter, user] = [await original.json('device add meter'), await original.json('user add ann')];
  await original.cli(`alert add high --webhook ${webhook.url} --when`, 'v > 1');
  const board = await call<{ id: string }>(original, 'POST', '/boards', { name: 'Shop' });
  await call(original, 'POST', `/boards/${board.id}/links`, { name: 'Wall display' });
  await logIn(original, meter, 1);
  await expect.poll(() => values(original)).toEqual([1]);
  return async (copy: TestNode): Promise<void> => {
    const secrets = readSecrets(original.dataDir)!;
    const files = ['node/ca.key', 'node/node.key'].map((name) => readFileSync(join(original.dataDir, name)));
    for (const file of readdirSync(copy.dataDir, { recursive: true, withFileTypes: true }).filter((one) =>
      one.isFile(),
    ))
      for (const secret of [...allSiteKeys(secrets), secrets.operator.password, secrets.consoleToken, ...files])
        expect(readFileSync(join(file.parentPath, file.name)).includes(secret), file.name).toBe(false);
    expect(readSecrets(copy.dataDir)!.serverKey!.pem).not.toBe(secrets.serverKey!.pem);
    await copy.up();
    await logIn(copy, user);
    const renewed = await copy.json('device rotate meter');
    for (const login of [meter, original.endpoints]) await expect(logIn(copy, login)).rejects.toThrow('refused');
    for (const login of [renewed, copy.endpoints]) await expect(logIn(original, login)).rejects.toThrow('refused');
    await logIn(copy, renewed, 2);
    await expect.poll(() => values(copy)).toEqual([1, 2]);
    await expect.poll(() => webhook.states).toEqual(['firing']);
    await copy.cli('audit verify');
    const boards = async (node: TestNode) => JSON.stringify(await call(node, 'GET', '/boards'));
    expect(await boards(original)).toContain('Wall display');
    expect(await boards(copy)).toContain('"links":[]');
    for (const node of [copy, original]) await eventually(() => node.cli('status'));
    expect(await values(original)).toEqual([1]);
  };
}

it('separates a copy of a connected site, also after an interruption', async () => {
  const { node } = await startSite({ settings: { gateway: { uplink: { intervalMs: 500 } } } });
  const [hub, heartbeat] = [await newNode(), await WebhookReceiver.start()];
  onTestFinished(() => heartbeat.stop());
  await hub.up();
  const expectSeparate = await furnish(node);
  await node.cli('hub connect --history', (await hub.json('hub invite shop')).token);
  await node.cli('alert heartbeat set', heartbeat.url);
  await node.cli('hub invite kiosk');
  await expect(node.cli('site separate --yes')).rejects.toThrow('DATA_LOCKED');
  const copy = await copyOf(node);
  await expect(copy.cli('site separate')).rejects.toThrow(/exited with 4.*heartbeat is off/s);
  expect(readSecrets(copy.dataDir)).toEqual(readSecrets(node.dataDir));

  const obstacle = join(copy.dataDir, 'gateway-1/automations.json');
  mkdirSync(obstacle);
  await expect(copy.cli('site separate --yes')).rejects.toThrow();
  await expect(copy.up()).rejects.toThrow('did not finish');
  rmSync(obstacle, { recursive: true });
  // Simulate an interruption at a later stage of the command, which leaves the node without certificates.
  for (const name of readdirSync(join(copy.dataDir, 'node')))
    if (!name.startsWith('node.json')) rmSync(join(copy.dataDir, 'node', name));
  expect(await copy.cli('site separate --yes')).toContain('heartbeat is off');

  const { entries } = (await readCheckpoint(join(copy.dataDir, 'gateway-1/state/checkpoint')))!;
  expect(entries.filter(({ collection, value }) => collection === 'hub-history' && value !== undefined)).toEqual([]);
  expect(existsSync(join(copy.dataDir, 'gateway-1/uplink-progress.json'))).toBe(false);
  await expectSeparate(copy);
  expect(await call(copy, 'GET', '/alerts')).not.toHaveProperty('heartbeat');
  expect(await call(copy, 'GET', '/hub/uplink')).toEqual({ state: 'none' });
  expect(await call(copy, 'GET', '/hub/sites')).toMatchObject({ sites: [{ name: 'kiosk', health: 'revoked' }] });
  await copy.cli('hub connect --history', (await hub.json('hub invite shop-2')).token);
  await expect.poll(() => rows(hub, "SELECT v FROM reading WHERE site = 'shop-2'")).toHaveLength(2);
});

it('separates a copy of a second node from its peer [full]', async () => {
  const { node, nodes } = await startSite({ nodes: 2 });
  const expectSeparate = await furnish(node);
  // So many accounts are cached in several files.
  const fleet = join(node.dataDir, 'fleet.csv');
  writeFileSync(fleet, ['device', ...Array.from({ length: 70 }, (_, at) => `pi-${at}`)].join('\n'));
  await node.cli('device import', fleet, '--logins', join(node.dataDir, 'logins.csv'));
  await expect.poll(() => existsSync(join(nodes[1]!.dataDir, 'gateway-2/accounts-3.json'))).toBe(true);
  const copy = await copyOf(nodes[1]!);
  const { changes, next } = await copy.json('site separate --yes');
  expect(new Set(cachesOfMesh(copy.dataDir))).toEqual(new Set(['missing']));
  expect(changes).toContain('The other nodes are removed.');
  for (const option of ['--store', '--etcd', '--zookeeper'])
    await expect(copy.up(option, node.endpoints.store.url)).rejects.toThrow(`Remove ${option} from`);
  expect(() => checkSeparated(copy.dataDir, { floatingAddress: '127.0.0.9' })).toThrow('Remove --floating-address');
  await expect(copy.up('--join', (await node.json('token create')).token)).rejects.toThrow('without --join');
  await expectSeparate(copy);
  await copy.cli(/data delete .*Z/.exec(next.join('\n'))![0].replaceAll("'", ''), '--yes');
  await expect.poll(() => values(copy)).toEqual([2]);
  await (await newNode()).up('--join', (await copy.json('token create')).token);
  await eventually(() => copy.cli('status'));
});

it('separates an encrypted, restored backup from its external store', async () => {
  const { node } = await startSite();
  const expectSeparate = await furnish(node);
  const [copy, backup, key] = [await newNode(), join(node.dataDir, 'site.backup'), join(node.dataDir, 'key')];
  await node.cli('backup', backup);
  writeFileSync(key, 'ab'.repeat(32), { mode: 0o600 });
  await copy.cli('restore', backup, '--encryption-key-file', key);
  const target = { driver: 'influx', url: node.endpoints.store.url, database: 'lattice' };
  await saveEngines(copy.dataDir, { store: { chosenMs: 1, target: target as never } });
  copy.configure({ store: { dataDir: join(node.dataDir, 'store') } });
  await expect(copy.cli('site separate --yes')).rejects.toThrow('Remove dataDir');
  copy.configure({});
  expect(await copy.cli('site separate --yes')).toContain('uses the embedded store');
  expect(readEngines(copy.dataDir)).toEqual({});
  await expectSeparate(copy);
});
