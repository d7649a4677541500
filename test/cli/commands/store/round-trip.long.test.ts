import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { callSite } from '../../../../cli/clients/gateway-api.ts';
import { IMPORT } from '../../../../core/operations/adding.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { patiently } from '../../../support/patiently.ts';
import { firstOf } from '../../../support/tier.ts';

let node: TestNode;
let original: string[];
const path = (name: string): string => join(node.dataDir, name);
const stored = async (device = 'shed'): Promise<string[]> =>
  (await node.cli(`data export --format ndjson --device ${device}`))
    .replaceAll(`"${device}"`, '"shed"')
    .split('\n')
    .sort();
const upload = (name: string) =>
  callSite({ data: node.dataDir }, IMPORT.file, { body: { name, contentBase64: readFileSync(path(name), 'base64') } });

beforeAll(async () => {
  node = await TestNode.start();
  const readings = readFileSync(new URL('../../../core/imports/exports/readings.lp', import.meta.url), 'utf8');
  // Moves the readings to the last days, so that they are within the retention.
  writeFileSync(path('seed.lp'), readings.replaceAll(' 17928', ` ${Math.floor(Date.now() / 1e8) - 1}`));
  await node.cli('store import', path('seed.lp'));
  await node.cli('metric set shed energy_wh --unit Wh');
  original = await stored();
  expect(original.join()).toContain('"metric":"energy_wh","value":5000,"unit":"Wh"');
});
afterAll(() => node?.destroy());

it.each(
  firstOf([
    ['en', '--format csv'],
    ['de', '--locale de'],
    ['json', '--format ndjson'],
  ]),
)('imports the export %s unchanged, and stores nothing twice', async (name, options) => {
  await node.cli(`data export --device shed ${options} --output`, path(name));
  await node.cli(`store import --device ${name}`, path(name));
  expect(await stored(name)).toEqual(original);
  await node.cli('store import', path(name));
  const units = [
    { metric: 'energy_wh', unit: 'Wh' },
    { metric: 'tempF', unit: '°F' },
    { metric: 'Küche (°F)', unit: '°F' },
  ];
  expect(await upload(name)).toMatchObject({ isPartial: false, units });
  expect(await stored()).toEqual(original);
});

it('overwrites a corrected value, and keeps the unit that the site has', async () => {
  const text = await node.cli('data export --device shed');
  writeFileSync(path('edited'), text.replace('12.125', '13').replace(',Wh,', ',kWh,'));
  expect((await node.json('store import', path('edited'))).warnings.join()).toContain('is in Wh here');
  expect(await stored()).toEqual(original.map((row) => row.replace('12.125', '13')));
  writeFileSync(path('edited'), text);
  await node.cli('store import', path('edited'));
});

it.each(['store export', 'data export --output'])(
  'brings a deleted value back from an upload of `%s`',
  async (command) => {
    await node.cli(command, path('all'));
    await node.cli('data delete --device shed --metric temperature --value -127 --yes');
    await patiently(async () => expect(await stored()).toHaveLength(original.length - 1));
    await upload('all');
    expect(await stored()).toEqual(original);
  },
);

it.each(['--format table', '--format table --every 1h', '--format parquet'])('refuses %s', async (options) => {
  const file = path(`out.${options.split(' ')[1]}`);
  await node.cli(`data export ${options} --output`, file);
  await expect(node.cli('store import', file)).rejects.toThrow('export CSV or NDJSON instead');
});
