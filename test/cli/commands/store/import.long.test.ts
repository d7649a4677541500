import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectTo } from '../../../compatibility/scenario.ts';
import { sample } from '../../../core/data-files/read.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { patiently } from '../../../support/patiently.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.prepare();
  node.configure({ gateway: { timeZone: 'Europe/Berlin' } });
  await node.up();
});
afterAll(() => node?.destroy());

const cli = (line: string) => lattice(...line.split(' '), '--json', '--data', node.dataDir);

async function output(line: string): Promise<Record<string, unknown>[]> {
  const { code, stdout, stderr } = await cli(line);
  expect(code, stderr).toBe(0);
  return stdout
    .trim()
    .split('\n')
    .map((row) => JSON.parse(row));
}

function fileOf(name: string, text: string): string {
  writeFileSync(join(node.dataDir, name), text);
  return join(node.dataDir, name);
}

it.each([
  ['half-hourly', 14.4],
  ['quarter-hours', 12],
])('adds up the amounts in %s.csv to %d a day', async (name, total) => {
  await output(`store import ${sample(`${name}.csv`)} --time-zone Europe/Berlin --kind amount`);
  const days = await output(`data consumption --device ${name} --from 2026-10-13 --to 2026-10-15`);
  expect(days.map((day) => day['consumption'])).toEqual([expect.closeTo(total), expect.closeTo(total)]);
});

it('gives no consumption for amounts while their kind is not set', async () => {
  await output(`store import ${sample('half-hourly.csv')} --device unset`);
  await output('metric clear unset energy');
  const { stdout, stderr } = await cli('data consumption --device unset --from 2026-10-13 --to 2026-10-15');
  expect(stdout).not.toMatch(/"consumption":\d/);
  expect(stderr).toContain('--kind');
});

it('sets kinds by heading, spares a temperature, and names a kind that matches nothing', async () => {
  const file = fileOf('house.csv', 'time,Energy(kWh),gas,temperature,note\n2026-10-13T00:00Z,1,2,20,x\n');
  const kinds = [
    { device: 'house', metric: 'energy', kind: 'net' },
    { device: 'house', metric: 'gas', kind: 'amount' },
  ];
  expect(await output(`store import ${file} --kind Energy(kWh)=net --kind amount`)).toMatchObject([{ kinds }]);
  for (const kind of ['water=amount', 'sum']) {
    const { code, stdout, stderr } = await cli(`store import ${file} --dry-run --kind ${kind}`);
    expect([code, stdout + stderr]).toEqual([2, expect.stringContaining('--kind')]);
  }
});

it('stores live readings after a history of integers and text', async () => {
  await output(
    `store import ${fileOf('tank.lp', `reading,device=tank,site=home depth=5i,level="full" ${Date.now() - 60_000}000000`)}`,
  );
  const [account] = await output('device add tank');
  const { client } = await connectTo(node, { username: 'tank', password: String(account?.['password']) });
  await client.publishAsync('mesh/v1/home/tank/state', '{"depth":4.5,"level":80}', { qos: 1 });
  await client.endAsync();
  await patiently(async () => {
    const rows = await output('data export --device tank');
    expect(rows.map(({ metric, value }) => `${metric} ${value}`)).toEqual([
      'depth 5',
      'level_text full',
      'depth 4.5',
      'level 80',
    ]);
  });
});

const hour = (at: number) => `2025-10-14 ${String(at).padStart(2, '0')}:00`;
const UTILITY = `From,To,Import kWh\n${[2, 1, 3, 1].map((use, at) => `${hour(at)},${hour(at + 1)},${use}\n`).join('')}`;
const TOTAL = `${hour(0)},${hour(4)},7\n`;

it("takes a utility's file to a cost, and adds no overlapping interval", async () => {
  const file = fileOf('grid.csv', UTILITY + TOTAL);
  for (const _ of [1, 2]) await output(`store import ${file}`);
  const coarse = await cli(`store import ${fileOf('grid.csv', `From,To,Import kWh\n${TOTAL}`)}`);
  expect([coarse.code, coarse.stdout + coarse.stderr]).toEqual([2, expect.stringContaining('both would be counted')]);
  await output('price set electricity 0.5 --currency EUR --from 2025-01-01');
  const days = await output('data consumption --cost --device grid --from 2025-10-14 --to 2025-10-15');
  expect(days).toMatchObject([{ metric: 'Import kWh', unit: 'kWh', consumption: 7, cost: 3.5 }]);
});

it('treats an imported device as a device, and keeps what its owner has set', async () => {
  const file = fileOf('shed.csv', UTILITY.replace(' kWh', '_kWh'));
  const steps: [string, RegExp][] = [
    [`store import ${file} --time-zone UTC`, /"kind":"amount"/],
    ['metric clear shed Import_kWh', /"settings":\{\}/],
    ['metric list shed', /Import_kWh/],
    ['metric set shed Import_kWh --label Bought', /Bought/],
    ['metric set shed Import_kWh --unit kWh --kind net', /"net"/],
    ['device set shed --label Shed --location Yard', /Yard/],
    ['device show shed', /Yard/],
    ['location rename Yard Garden', /"devices":1/],
    ['location list', /"devices":1/],
    ['meter set shed:Import_kWh consumer', /consumer/],
    ['price set shed:Import_kWh 1 --currency EUR --from 2025-01-01', /shed/],
    ['note add shed Checked', /Checked/],
  ];
  for (const [line, expected] of steps)
    expect.soft(await cli(line), line).toMatchObject({ code: 0, stdout: expect.stringMatching(expected), stderr: '' });
  expect((await cli(`store import ${file} --time-zone UTC`)).stderr).toContain('keeps its kind');
  expect(JSON.stringify(await cli('metric set shed Import --unit kWh'))).toMatch(/METRIC_UNKNOWN.*Import_kWh/);
  await output('device rename shed hut --yes');
  await patiently(async () => {
    expect(await output('metric list hut')).toMatchObject([[{ settings: { unit: 'kWh', kind: 'net' } }]]);
    expect(await output('device show hut')).toMatchObject([{ location: 'Garden' }]);
  });
  await output('device set hut --label Hut');
  await output('device remove hu* --yes');
  expect((await cli('device set hut --label Gone')).code).toBe(1);
  expect((await cli('device list')).stdout).not.toContain('"hut"');
});
