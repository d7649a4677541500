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

it('gives no consumption for amounts until their kind is set', async () => {
  await output(`store import ${sample('half-hourly.csv')} --device unset`);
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
