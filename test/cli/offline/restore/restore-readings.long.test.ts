import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../../cli/clients/mqtt.ts';
import { fullStatus } from '../../../../cli/offline/status/status.ts';
import type { ReadingsBack } from '../../../../core/operations/readings-back.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { consoleUrlOf, logIn } from '../../../dashboards/support/session.ts';
import { READINGS as SEALED, writeSealedMonths, zeroSameReadings, zeroSector } from '../../../store/sealed-months.ts';
import { expectBalanced, publishReadings, READINGS, select, storeFolder } from '../../../store/served-readings.ts';
import { timeMaster } from '../../../support/clock-checks.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestCommand, TestNode } from '../../../support/in-process/index.ts';
import { ENTRY, lattice, type TestMesh } from '../../../support/mesh.ts';

const rowsOf = async ({ endpoints }: TestMesh, query = 'SELECT * FROM reading') =>
  (await queryStore(endpoints, query))[0]?.values ?? [];

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-readings-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

it('brings back a damaged month under its present names, without the values deleted since', async () => {
  const [{ node }, folder, late] = [await startSite(), newFolder(), newFolder()];
  await node.interrupt();
  const all = await writeSealedMonths(storeFolder(node), { site: 'home' });
  await node.up();
  await node.cli('backup --snapshot', folder);
  await node.interrupt();
  zeroSector(storeFolder(node), 'autogen', 0.4);
  await node.up();
  expect((await rowsOf(node)).length).toBeLessThan(SEALED);
  const run = (...args: string[]) => lattice(...args, '--data', node.dataDir);
  await node.cli('data delete --device * --metric temperature --value 5 --yes');
  for (const device of ['d0', 'd1', 'd2']) await node.cli(`device rename ${device} new-${device} --yes`);
  for (const each of [folder, late]) await run('backup', '--snapshot', each);
  expect((await run('status')).stdout).toContain(`lattice restore ${folder} --readings`);
  expect(await run('restore', late, '--readings')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('not found'),
  });

  const expected = all.flatMap(([device, atMs, value]) => (value === 5 ? [] : `${atMs},new-${device},home,${value}`));
  const outcome = { readings: expected.length - (await rowsOf(node)).length, damage: { left: 0 } };
  expect(await node.json('restore --readings --dry-run', folder)).toMatchObject(outcome);
  expect(await node.json('restore --readings', folder)).toMatchObject(outcome);
  expect((await rowsOf(node)).map(String).sort()).toEqual(expected.sort());
  const counted = async (query: string) => expect((await rowsOf(node, query))[0]?.[1]).toBe(expected.length);
  await counted('SELECT count(temperature) FROM reading');
  await eventually(() => node.cli('jobs run rollups'));
  await eventually(() => counted('SELECT sum(temperature_count) FROM "1h".reading'));
  await expectBalanced(node);
  expect(await node.cli('restore --readings', folder)).toContain('No readings are lost');
  expect(readdirSync(node.dataDir).join()).not.toContain('unfinished');
});

it('undoes only the selected deletion, for good, on each node and at the hub [full]', async () => {
  const [site, folder] = [
    await startSite({ nodes: 2, settings: { gateway: { uplink: { intervalMs: 500 } } } }),
    newFolder(),
  ];
  const { node, nodes } = site;
  const hub = await TestNode.prepare();
  onTestFinished(() => hub.destroy());
  await hub.up();
  await node.cli('hub connect', (await hub.json('hub invite shop')).token);
  await expectBalanced(node);
  await publishReadings(node);
  const before = await rowsOf(node, `SELECT *::field FROM reading WHERE device = 'tank-1'`);
  await node.cli('backup --snapshot', folder);
  await eventually(async () => expect((await select(hub)).rows).toBe(READINGS));
  await node.cli('data delete --device tank-2 --yes');
  const { storeDeleted } = await fullStatus(node.dataDir);
  expect(storeDeleted?.points).toBe(600);
  const middle = new Date(Number(before[100]?.[0])).toISOString();
  await node.cli('data delete --device tank-1 --yes --from', middle);
  await node.cli('device rename tank-1 cistern --yes');
  await node.cli('backup --snapshot', folder);
  const holds = (rows: number) =>
    eventually(async () => {
      for (const each of [...nodes, hub]) expect((await select(each, '', true)).rows).toBe(rows);
    }, 180_000);
  await holds(READINGS - 1_100);
  await expect(hub.cli('restore --readings --device *', folder)).rejects.toThrow('another site');
  await expect(node.cli('restore --device cistern', folder)).rejects.toThrow('need --readings');

  const back = async (...args: string[]) =>
    (await node.json<ReadingsBack>('restore --readings', folder, ...args)).readings;
  expect(await back()).toBe(0);
  expect(await back('--device', 'cistern', '--snapshot', '2')).toBe(0);
  expect(await back('--device', 'cistern', '--to', new Date(Number(before[150]?.[0])).toISOString())).toBe(50);
  expect(await back('--device', 'cistern')).toBe(450);
  expect(await back('--device', 'cistern')).toBe(0);
  expect((await node.cli('audit list')).match(/restore\.readings/g)).toHaveLength(2);
  await holds(READINGS - 600);

  await Promise.all(nodes.map((each) => each.interrupt()));
  await Promise.all(nodes.map((each) => each.up()));
  await expectBalanced(node);
  await eventually(() => node.cli('jobs run repair'));
  await node.cli('hub backfill');
  await holds(READINGS - 600);
  expect(await rowsOf(node, `SELECT *::field FROM reading WHERE device = 'cistern'`)).toEqual(before);
  expect((await fullStatus(node.dataDir)).storeDeleted).toEqual(storeDeleted);
});

it('brings readings back once, at their corrected time, from a snapshot taken under a wrong clock', async () => {
  const [{ node }, folder] = [await startSite(), newFolder()];
  await timeMaster(node);
  const client = await connectToBroker(node.endpoints, node.broker(0));
  for (const reading of [{ level: 0, ts: Date.now() - 1_001 }, { level: 1 }, { level: 2 }, { level: 3 }])
    await client.publishAsync('mesh/v1/home/tank/state', JSON.stringify(reading), { qos: 1 });
  await client.endAsync();
  const rows = () => rowsOf(node, 'SELECT level FROM reading');
  await eventually(async () => expect(await rows()).toHaveLength(4));
  await node.cli('backup --snapshot', folder);
  const betweenMs = Date.now() + 3_600_000;
  await node.cli('time set --yes --to', new Date(betweenMs + 3_600_000).toISOString());
  await eventually(async () =>
    expect((await rows()).map(([atMs]) => Number(atMs) > betweenMs)).toEqual([false, true, true, true]),
  );
  await expectBalanced(node);
  const before = await rows();
  const back = async (...args: string[]) =>
    (await node.json('restore --readings --device *', folder, ...args)).readings;
  expect(await back()).toBe(0);
  await node.cli('backup --snapshot', folder);
  await node.cli('data delete --device tank --yes');
  await node.interrupt();
  await node.up();
  expect(await back('--dry-run')).toBe(4);
  expect(await back('--snapshot', '1', '--from', new Date(betweenMs).toISOString())).toBe(3);
  expect(await back()).toBe(1);
  expect(await rows()).toEqual(before);
  await expectBalanced(node);
});

it("fills the damage of both nodes from the console's download, and lets only an operator search [full]", async () => {
  const { argv } = process;
  // The node starts its child processes from this script.
  process.argv = argv.with(1, ENTRY);
  onTestFinished(() => void Object.assign(process, { argv }));
  const [{ node, nodes }, file] = [await startSite({ nodes: 2 }), join(newFolder(), 'download')];
  const whileStopped = async (change: (store: string) => unknown): Promise<void> => {
    await Promise.all(nodes.map((each) => each.interrupt()));
    for (const each of nodes) await change(storeFolder(each));
    await Promise.all(nodes.map((each) => each.up()));
  };
  await expectBalanced(node);
  const nowMs = Date.now();
  await whileStopped((store) => writeSealedMonths(store, { site: 'home', nowMs }));
  await expectBalanced(node);
  const [session, staff] = [await logIn(node), await logIn(node, await node.json('user add grower --role staff'))];
  const api = '/api/gateway';
  expect((await staff.send('POST', `${api}/restore/readings`, { source: file })).status).toBe(403);
  for (const source of ['../backups', 'sftp://ada@127.0.0.1:1/', '--help'])
    expect((await session.send('POST', `${api}/restore/readings`, { source })).status).toBe(400);
  const { body } = await session.send('POST', `${api}/backups/download`, { password: node.endpoints.password });
  const url = `${consoleUrlOf(node)}${api}/backups/download?ticket=${body.ticket}&format=snapshot`;
  writeFileSync(file, await (await fetch(url, { headers: { cookie: session.cookie } })).bytes());
  await whileStopped(zeroSameReadings);
  await eventually(async () => expect((await rowsOf(node)).length).toBeLessThan(SEALED));
  const args = ['restore', file, '--readings', '--recovery-key', '--json', '--data', node.dataDir];
  const { stdout, stderr } = await new TestCommand(args, body.recoveryKey).ended;
  expect(JSON.parse(stdout || '{}'), stderr).toMatchObject({ damage: { found: 2, left: 0 }, warnings: [] });
  for (const each of nodes) expect(await rowsOf(each)).toHaveLength(SEALED);
  await expectBalanced(node);
});
