import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, watch, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectClient } from '../../cli/clients/mqtt.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { startSite, TestNode } from '../support/in-process/index.ts';
import { Laptop } from '../support/laptop.ts';
import { ROOT, TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { sweep } from '../support/tier.ts';

const START_S = Date.UTC(2024, 0, 1) / 1_000;

function owned<T extends { destroy(): unknown }>(thing: T): T {
  onTestFinished(async () => void (await thing.destroy()));
  return thing;
}

async function writeDay({ endpoints }: TestMesh, day: number): Promise<void> {
  const lines = Array.from({ length: 480 }, (_, at) => {
    const timeS = day * 86_400 + at * 180;
    return `reading,device=meter${at % 12},site=home energy=${timeS / 3_600},power=${at} ${START_S + timeS}`;
  });
  const request = { account: endpoints, method: 'POST', body: Buffer.from(lines.join('\n')) } as const;
  const response = await gatewayRequest(`${endpoints.store.url}/write?db=${endpoints.store.db}&precision=s`, request);
  expect(response.status).toBe(204);
}

async function contentsOf(node: TestMesh): Promise<unknown[]> {
  for (const job of ['rollups', 'consumption']) await patiently(() => node.cli(`jobs run ${job} --wait`));
  const tables = ['reading', '"1m".reading', '"1h".reading'];
  return Promise.all([
    ...tables.map((table) => queryStore(node.endpoints, `SELECT * FROM ${table} GROUP BY *`)),
    node.cli('data consumption --metric energy --from 2024-01-01 --to 2024-01-05'),
    node.json('user list'),
  ]);
}

it("restores an encrypted site with the snapshots' key alone, after a kill and flipped bits", async () => {
  const shell = owned(new Laptop({ inProcess: true }));
  const [folder, siteKey, key] = ['usb', 'site.key', 'usb.key'].map((name) => join(shell.folder, name)) as [
    string,
    string,
    string,
  ];
  for (const file of [siteKey, key]) writeFileSync(file, randomBytes(32).toString('hex'), { mode: 0o600 });
  mkdirSync(folder);
  const node = owned(Object.assign(await TestMesh.prepare(), { command: 'serve' }));
  await node.up('--encryption-key-file', siteKey);
  const { password, topic } = await node.json('device add kitchen');
  await node.cli('user add ada');
  await writeDay(node, 0);
  const backup = `backup --snapshot ${folder} --encryption-key-file ${key} --data ${node.dataDir}`;
  expect(await shell.json(backup)).toMatchObject({ snapshot: 1, readings: 480, encrypted: true, missing: [] });
  const first = readdirSync(folder);

  await writeDay(node, 1);
  const before = await contentsOf(node);
  const killed = spawn(process.execPath, [join(ROOT, 'bin/lattice.js'), ...backup.split(' ')]);
  let priority: number | undefined;
  const watcher = watch(folder, (_, name) => {
    priority ??= getPriority(killed.pid);
    if (name?.includes('.data')) killed.kill('SIGKILL');
  });
  await once(killed, 'exit');
  watcher.close();
  expect(priority).toBe(Math.min(19, getPriority() + 5));
  for (const path of first.filter((name) => !name.endsWith('.mirror')).map((name) => join(folder, name)))
    writeFileSync(
      path,
      readFileSync(path).map((byte, at) => (at === 20 ? byte ^ 1 : byte)),
    );
  expect((await shell.json(backup)).replaced).toBeGreaterThan(0);
  expect(readdirSync(folder).filter((name) => /lock|tmp/.test(name))).toEqual([]);
  await node.destroy();
  rmSync(siteKey);

  const restored = owned(Object.assign(await TestMesh.prepare(), { command: 'serve' }));
  await expect(restored.cli(`restore ${folder}`)).rejects.toThrow('no key was given');
  await restored.cli(`restore ${folder} --encryption-key-file ${key}`);
  await restored.up();
  expect(await contentsOf(restored)).toEqual(before);
  const device = await connectClient({ data: restored.dataDir, username: 'kitchen', password });
  await device.publishAsync(topic, '{"n":1}', { qos: 1 }).finally(() => device.endAsync());
  await patiently(async () => expect(await queryStore(restored.endpoints, 'SELECT n FROM reading')).toHaveLength(1));
});

it('restores three nodes as one, from a snapshot that a login context took', async () => {
  const [shell, site] = [owned(new Laptop({ inProcess: true })), await startSite({ nodes: 3 })];
  for (const day of [0, 1]) await writeDay(site.node, day);
  const { gateways, password } = site.node.endpoints;
  await shell.output(`login ${gateways[0]?.http} --password ${password}`);
  const before = await contentsOf(site.node);
  const folder = join(shell.folder, 'usb');
  expect(await shell.json(`backup --snapshot ${folder}`)).toMatchObject({ missing: [] });
  await site.nodes[2]?.interrupt();
  await patiently(async () => expect((await shell.run(`backup --snapshot ${folder}`)).stdout).toContain('snapshot 2'));
  await Promise.all(site.nodes.splice(0).map((node) => node.destroy()));
  site.nodes.push(await TestNode.prepare());
  await site.node.cli(`restore ${folder} --snapshot ${sweep(2, 1)}`);
  await site.node.up();
  expect(await contentsOf(site.node)).toEqual(before);
});
