import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { connectClient } from '../../cli/clients/mqtt.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { EXPORT } from '../../core/operations/export.ts';
import { REPORTS } from '../../core/operations/reports.ts';
import { launchBrowser } from '../dashboards/support/browser.ts';
import { saveScreenshot } from '../dashboards/support/page-audit.ts';
import { consoleUrlOf, loginLinkOf } from '../dashboards/support/session.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice, ROOT } from '../support/mesh.ts';

const PAGE = readFileSync(join(ROOT, 'docs/sites.md'), 'utf8');
let north: TestNode;
let south: TestNode;

const at = (node: TestNode, line: string) => lattice(...line.split(' '), '--data', node.dataDir);

/** The commands of a section, each as a function that runs it at its site. */
function commandsOf(heading: string) {
  const section = PAGE.split('\n## ').find((each) => each.startsWith(heading))!;
  return [...section.matchAll(/^ {4}lattice (.*?) +# at (\w+)$/gm)].map(
    ([, line, site]) =>
      (...more: string[]) =>
        (site === 'north' ? north : south).cli(line!.replace(/'| TOKEN/g, ''), ...more),
  );
}

beforeAll(async () => {
  [north, south] = [await TestNode.prepare(), await TestNode.prepare()];
  const local = PAGE.replace('south.example:8883', `127.0.0.1:${south.portBase}`)
    .replace('south.example:8281', `127.0.0.1:${south.portBase + 7}`)
    .replace('north.example:8281', `127.0.0.1:${north.portBase + 7}`)
    .replaceAll('/etc/lattice', north.dataDir);
  const [bridge, ofNorth, ofSouth] = [...local.matchAll(/```yaml settings\n(.*?)```/gs)].map(([, text]) =>
    parse(text!),
  );
  south.configure(ofSouth);
  await south.up('--site', 'south');
  const [addUser, exportCa] = commandsOf('A bridge');
  writeFileSync(join(north.dataDir, 'south-password'), JSON.parse(await addUser!('--json')).password);
  writeFileSync(join(north.dataDir, 'south-ca.pem'), await exportCa!());
  north.configure({ ...bridge, ...ofNorth });
  await north.up('--site', 'north');
  await north.cli('pub mesh/v1/north/cold-room/state {"temperature":7.25}');
  await eventually(async () => expect(await south.cli('data export --site north')).toContain('7.25'));
});
afterAll(() => Promise.all([north?.destroy(), south?.destroy()]));

it.each([
  'device list',
  'device show cold-room',
  'data export',
  'data export --device cold-room',
  'data report --device cold-room',
])('%s points to bridged readings', async (line) =>
  expect((await at(south, line)).stderr).toContain('use --site north'),
);

it('points to them in the console [full]', async () => {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.context.newPage();
  await page.setViewportSize({ width: 360, height: 740 });
  for (const url of [loginLinkOf(south), `${consoleUrlOf(south)}/devices`]) {
    await page.goto(url);
    await page.getByText('lattice data export --site north').waitFor();
    await saveScreenshot(page, `bridged${new URL(page.url()).pathname}`, true);
  }
});

it('keeps bridged devices apart from local ones of the same name', async () => {
  await south.cli('device add cold-room');
  await south.cli('device set cold-room --label Cellar');
  await south.cli('note add cold-room Defrosted');
  const [list, show, exported, report] = commandsOf('A bridge').slice(2);
  expect(await list!()).toMatch(/cold-room +none/);
  expect(await show!()).toMatch(/mesh\/v1\/north\/cold-room.*7\.25/s);
  const [, month] = /^(\d{4}-\d\d).*7\.25/m.exec(await exported!())!;
  const record = await report!('--month', month!, '--json');
  expect(record).toContain('7.25');
  expect(record).not.toMatch(/Cellar|Defrosted/);
  for (const line of ['device list', 'data export'])
    expect((await at(south, `${line} --site west`)).stderr).toContain('SITE_NOT_FOUND');
});

it('makes a local device of one whose route changes the site name', async () => {
  await north.cli('pub mesh/v1/north/weather/state {"temperature":-3.5}');
  await eventually(async () => expect(await south.cli('device show north-weather')).toContain('-3.5'));
});

it('hides a bridged site from the widest scope', async () => {
  const { password } = await south.json('user add grower --site * --device *');
  const headers = { authorization: `Basic ${btoa(`grower:${password}`)}`, 'content-type': 'application/json' };
  const ask = async (path: string, init?: RequestInit) =>
    (await fetch(new URL(path, south.endpoints.gateways[0]!.http), { headers, ...init })).text();
  await eventually(async () => expect(await ask(DEVICES.otherSites.path)).toBe('[]'));
  expect(await ask(DEVICES.list.path)).not.toContain('7.25');
  expect(await ask(`${REPORTS.get.path}?site=north&device=cold-room`)).toContain('SITE_NOT_FOUND');
  expect(await ask(EXPORT.readings.path, { method: 'POST', body: '{"site":"north"}' })).toContain('SITE_NOT_FOUND');
});

it("delivers settings to the other site's device", async () => {
  const [status, fleetSet, shadowSet, fleetGet] = commandsOf('Transactions');
  await eventually(() => status!());
  await fleetSet!();
  for (const site of [north, south]) expect(await site.cli('fleet get pump')).toContain('eco');
  const device = await connectClient({ data: south.dataDir });
  onTestFinished(() => device.endAsync(true));
  const deltas: string[] = [];
  device.on('message', (_topic, payload) => deltas.push(String(payload)));
  await device.subscribeAsync('mesh/v1/south/pump/shadow/update/delta');
  expect(await shadowSet!()).toContain('boost');
  expect(await fleetGet!()).toContain('boost');
  await eventually(() => expect(deltas.join()).toContain('boost'));
  expect(await north.cli('fleet get pump')).toContain('eco');
});

it.concurrent.each([
  'shadow get pump --site south',
  'device call pump ping --site south',
  'device lock-out pump --site south',
  'shadow set pump mode eco --site west',
  'fleet set pump/mode eco --site west',
])('%s fails and says where to run it', async (line) => {
  const { code, stderr } = await at(north, line);
  expect(code).not.toBe(0);
  expect(stderr).toContain(`on a node of ${line.split(' ').at(-1)}`);
});

it('fails to change a setting while the other site is down', async () => {
  await south.interrupt();
  expect((await at(north, 'shadow set pump mode off --site south')).stderr).toContain('TRANSACTION_ABORTED');
});

it('connects north to a hub [full]', async () => {
  await south.destroy();
  south = await TestNode.start('--site', 'south');
  const [invite, connect, exported] = commandsOf('A hub');
  await connect!(JSON.parse(await invite!('--json')).token);
  await eventually(async () => expect(await exported!()).toContain('7.25'), 120_000);
});
