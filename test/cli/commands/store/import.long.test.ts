import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectTo } from '../../../compatibility/scenario.ts';
import { sample } from '../../../core/inputs/data-files/read.ts';
import { logIn } from '../../../dashboards/support/session.ts';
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

it('treats an imported device as a device, and keeps what its owner has set [full]', async () => {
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

const USES = [2, 1, 3, 1, 4, 2];
const nsOf = (at: number) => BigInt(Date.parse(`${hour(at)}+02:00`)) * 1_000_000n;
const timed = (device: string, heading: string, first = 1) =>
  fileOf(`${device}.csv`, `${heading},Usage_kWh\n${USES.map((use, at) => `${hour(first + at)},${use}\n`).join('')}`);
const usedBy = async (device: string) =>
  (await output(`data consumption --device ${device} --from 2025-10-14 --to 2025-10-15`))[0]?.['consumption'];

/** Stores `[hour, values]` as release 0.5.0 left them: as readings 1 ns apart, or only as the rollups of `policy`. */
async function seed(device: string, policy: string, hours: [number, number[]][], metric = 'Usage_kWh') {
  const lines = hours.flatMap(([at, values]) => {
    const parts = {
      sum: values.reduce((a, b) => a + b),
      count: `${values.length}i`,
      min: Math.min(...values),
      max: Math.max(...values),
      last: values.at(-1),
    };
    return policy
      ? `${Object.entries(parts).map(([part, value]) => `${metric}_${part}=${value}`)} ${nsOf(at)}`
      : values.map((value, ns) => `${metric}=${value} ${nsOf(at) + BigInt(ns)}`);
  });
  const text = lines.map((line) => `reading,device=${device},site=home ${line}\n`).join('');
  await output(
    `store import ${fileOf('seed.lp', `# DML\n${policy && `# CONTEXT-RETENTION-POLICY: ${policy}\n`}${text}`)}`,
  );
}

async function expectRefused(args: string): Promise<string> {
  const { code, stdout, stderr } = await cli(`store import ${args}`);
  expect([code, stdout + stderr]).toEqual([2, expect.stringContaining('both would be counted')]);
  return stdout + stderr;
}

it.each(['', '1m', '1h'])('adds nothing to a sum row or to end times stored in the policy "%s"', async (policy) => {
  await seed(`sum${policy}`, policy, [[1, [2, 13]]]);
  await expectRefused(timed(`sum${policy}`, 'Time'));
  const late = `late${policy}`;
  await seed(
    late,
    policy,
    USES.map((use, at) => [at + 1, [use]]),
  );
  await expectRefused(`${timed(late, 'End')} --times end`);
  expect((await cli(`store import ${timed(late, 'End')}`)).stderr).toContain('like those already stored');
  await patiently(async () => expect(await usedBy(late)).toBe(13));
});

it('does not overwrite the last interval of a file whose end times were stored as they were', async () => {
  await seed('monthly', '', [[1, [7]]]);
  await output(`store import ${timed('monthly', 'End', 2)}`);
  await patiently(async () => expect(await usedBy('monthly')).toBe(20));
});

it("refuses hours over a day's rollup, also under a former name, until that is deleted [full]", async () => {
  await seed('daily', '1m', [[0, [13]]]);
  await seed('daily', '1h', [[0, [13]]]);
  const file = timed('daily', 'Time', 0);
  await expectRefused(file);
  await output('device rename daily mains --yes');
  const [, from, to] = await patiently(async () => {
    expect(JSON.stringify(await output('data edits'))).not.toMatch(/"state":"(?!done)/);
    return /mains has .* from (\S+) to (\S+)/.exec(await expectRefused(file)) ?? [];
  });
  await output(`data delete --device mains --from ${from} --to ${to} --yes`);
  await patiently(() => output(`store import ${file}`));
  await patiently(async () => expect(await usedBy('mains')).toBe(13));
});

it('continues a phase under the name that 0.5.0 gave it', async () => {
  await seed('panel', '1h', [[0, [5]]], 'phase.current');
  const file = fileOf('panel.csv', `time,Current phase A\n${hour(3)},6\n`);
  expect(await output(`store import ${file}`)).toMatchObject([{ mapping: [{ to: 'phase.current' }] }]);
  expect(await output('metric list panel')).toMatchObject([[{ metric: 'phase.current' }]]);
  expect(await output(`store import ${file} --device new`)).toMatchObject([{ mapping: [{ to: 'Current phase A' }] }]);
});

it("costs March, October and the year at ENTSO-E's prices", async () => {
  const [spring, autumn] = [Date.parse('2025-03-30T01:00Z'), Date.parse('2025-10-26T01:00Z')];
  const label = (ms: number) => {
    const isSummer = ms >= spring && ms < autumn;
    const zone = [spring, autumn].some((at) => ms === at || ms === at - 3_600_000)
      ? isSummer
        ? ' (CEST)'
        : ' (CET)'
      : '';
    return new Date(ms + (isSummer ? 2 : 1) * 3_600_000)
      .toISOString()
      .replace(/(\d+)-(\d+)-(\d+)T(.{8}).*/, `$3/$2/$1 $4${zone}`);
  };
  const hours = Array.from({ length: 8_760 }, (_, at) => ({
    ms: Date.UTC(2025, 0, 1, at - 1),
    use: 1 + ((at * 7) % 5),
    price: (at % 13) * 30 - 20,
  }));
  const prices = hours.map(({ ms, price }) => `"${label(ms)} - ${label(ms + 3_600_000)}","BZN|AT","${price}"\n`);
  const uses = hours.map(({ ms, use }) => `${new Date(ms).toISOString()},${use}\n`);
  await output(`store import ${fileOf('market.csv', `"MTU (CET/CEST)","Area","Price"\n${prices.join('')}`)}`);
  await output(`store import ${fileOf('flat.csv', `Time,Usage_kWh\n${uses.join('')}`)}`);
  await output('meter set flat:Usage_kWh grid');
  await output('price set flat:Usage_kWh 0 --currency EUR --from 2025-01-01 --spot market:Price,1h,MWh');
  for (const month of ['03', '10', '']) {
    const own = hours.filter(({ ms }) => label(ms).includes(`${month}/2025`));
    const total = expect.closeTo(own.reduce((sum, { use, price }) => sum + (use * price) / 1_000, 0));
    const line = `energy --period ${month ? 'month' : 'year'} --date 2025-${month || '01'}-01`;
    await patiently(async () =>
      expect(await output(line)).toMatchObject([{ current: { sections: [{ costs: [{ total }] }] } }]),
    );
  }
});

it("prices a day's amount over the day, and not at the rate of its midnight", async () => {
  const rows = USES.map((use, at) => `2025-06-1${at},${use}\n`).join('');
  await output(`store import ${fileOf('days.csv', `Date,Usage_kWh\n${rows}`)}`);
  await output('price set days:Usage_kWh 5 --currency EUR --from 2025-01-01 --rate 00:00-06:00=1');
  expect(await output('data consumption --cost --device days --from 2025-06-10 --to 2025-06-16')).toMatchObject(
    USES.map((use) => ({ cost: 4 * use, note: 'cost-estimated' })),
  );
});

it('lists imported metrics within a scope, and says what ignores them [full]', async () => {
  await output(`store import ${fileOf('attic.csv', `time,temperature\n${hour(0)},6\n`)}`);
  const view = { device: 'attic', metric: 'temperature', unit: '°C', imported: true };
  expect((await output('metric list'))[0]).toContainEqual(expect.objectContaining(view));
  for (const line of [
    'metric set attic temperature --max 3',
    'metric add attic twice --formula 2*temperature',
    'metric add other twice --formula 2*temperature@attic',
    'alert add warm --when temperature>3 --device attic',
  ])
    expect.soft(JSON.stringify(await cli(line)), line).toContain('attic has only imported history');
  await output('device set attic --location Roof');
  const user = JSON.parse((await cli('user add roofer --role reader --location Roof')).stdout);
  const scoped = await logIn(node, user);
  expect((await scoped.send('GET', '/api/gateway/device-metrics')).body).toMatchObject([view]);
  expect((await scoped.send('GET', '/api/gateway/device-metrics?device=flat')).body).toEqual([]);
  const energy = await scoped.send('GET', '/api/gateway/energy?date=2025-03-01');
  expect([energy.status, JSON.stringify(energy.body)]).toEqual([200, expect.not.stringContaining('flat')]);
  expect((await scoped.send('POST', '/api/gateway/data/import', { name: 'attic.csv', contentBase64: '' })).status).toBe(
    403,
  );
});

it('adds no days to a stored month that begins before the file', async () => {
  const csv = (...days: string[]) =>
    `${fileOf('billed.csv', `Date,Usage kWh\n${days.map((day, at) => `2025-${day},${10 + at}\n`).join('')}`)} --kind amount`;
  await output(`store import ${csv('01-01', '02-01', '03-01', '04-01')}`);
  expect(await expectRefused(csv('04-20', '04-21', '04-22'))).toContain('2025-03-31T22:00');
  await output(`store import ${csv('05-01', '05-02', '05-03')}`);
});
