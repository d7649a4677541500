import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../../../../cli/clients/store-query.ts';
import { fullStatus } from '../../../../../cli/commands/status/status.ts';
import type { ReadingsBack } from '../../../../../core/operations/readings-back.ts';
import { READINGS as SEALED, writeSealedMonths, zeroSector } from '../../../../store/sealed-months.ts';
import { expectBalanced, publishReadings, READINGS, select, storeFolder } from '../../../../store/served-readings.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startSite, TestNode } from '../../../../support/in-process/index.ts';
import { lattice, type TestMesh } from '../../../../support/mesh.ts';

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

it('undoes only the selected deletion, for good, on each node and at the hub', async () => {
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
    });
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
