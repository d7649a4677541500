import { expect, it } from 'vitest';
import { callSite } from '../../../../cli/clients/gateway-api.ts';
import { METERS } from '../../../../core/operations/energy.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';

const DAY = '--from 2054-03-10 --to 2054-03-11 --every 1d --json';

/** A site whose device `house` has reported every quarter hour of one day. */
async function siteWith(valuesAt: (hour: number) => object) {
  const { node } = await startSite({ at: '2054-03-11T00:05Z', settings: { gateway: { timeZone: 'UTC' } } });
  const client = await connect(node, node.endpoints);
  const readings = Array.from({ length: 97 }, (_, at) => ({
    ts: Date.parse('2054-03-10') + at * 900_000,
    ...valuesAt(at / 4),
  }));
  await Promise.all(
    readings.map((each) => client.publishAsync('mesh/v1/home/house/state', JSON.stringify(each), { qos: 1 })),
  );
  await client.endAsync();
  await eventually(async () => expect(await node.cli('data export --device house')).toContain('2054-03-11'));
  const rows = async (command: string) =>
    (await node.cli(`data ${command} ${DAY}`))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  const stored = (expected: object) =>
    eventually(async () => {
      const { username: u, password: p, store } = node.endpoints;
      const q = 'SELECT sum(amount) FROM lattice_usage GROUP BY device, metric, unit';
      const response = await fetch(`${store.url}/query?${new URLSearchParams({ db: store.db, u, p, q })}`);
      const series: { tags: object; values: number[][] }[] = JSON.parse(await response.text()).results[0].series ?? [];
      expect(
        Object.fromEntries(series.map(({ tags, values }) => [Object.values(tags).join(' '), values[0]?.[1]])),
      ).toEqual(expected);
    });
  const sections = async () =>
    (await callSite({ data: node.dataDir }, METERS.balance, { query: { period: 'day', date: '2054-03-10' } })).current
      .sections;
  return { node, rows, stored, sections };
}

it('counts a clamp that reports only watts, and keeps it a power', async () => {
  const { node, rows, stored, sections } = await siteWith((hour) => ({ power: hour < 18 ? 1_000 : -500 }));
  const energy = { consumption: 15, import: 18, export: 3, unit: 'kWh' };
  await expect(rows('consumption')).rejects.toThrow(/add --counter.*lattice meter set/s);
  expect(await rows('consumption --metric power --counter')).toMatchObject([energy]);
  await expect(node.cli('meter set house:power grid --unit kWh')).rejects.toThrow('stored in W');
  await expect(node.cli('metric set house power --unit kWh')).rejects.toThrow('run `lattice meter set');
  expect(await node.json('meter list')).toEqual({ meters: [] });

  await node.cli('meter set house:power grid');
  await node.cli('price set electricity 0.5 --currency EUR --from 2054-01-01 --standing 1/day --credit 0.25');
  await stored({ 'house power kWh': 15 });
  expect(await rows('consumption --cost')).toMatchObject([{ ...energy, cost: 9.25 }]);
  expect(await sections()).toMatchObject([{ costs: [{ total: 9.25 }] }]);
  expect(await rows('export')).toMatchObject([{ mean: 625, unit: 'W' }]);
  expect(await node.cli('data report --device house --month 2054-03 --json')).toMatch(/"W".*"kWh"/s);

  await node.cli('device rename house mains --yes');
  await stored({ 'mains power kWh': 15 });
  await node.cli('meter remove mains:power');
  await stored({});
});

it('points out a reversed clamp and a plug that counts twice, and corrects the past', async () => {
  const { node, stored, sections } = await siteWith((hour) => ({ grid_w: -1_000, power: 500, energy: 7 + hour / 2 }));
  for (const line of ['grid_w grid', 'power consumer', 'energy consumer']) await node.cli(`meter set house:${line}`);
  await node.cli('price set electricity 0.5 --currency EUR --from 2054-01-01');
  const page = () => node.cli('energy --from 2054-03-10 --to 2054-03-11');
  expect(await page()).toMatch(/scale to -1.*counted twice/s);
  await node.cli('metric set house grid_w --scale -1');
  await node.cli('meter remove house:power');
  await stored({ 'house grid_w kWh': 24, 'house energy kWh': 12 });
  expect(await sections()).toMatchObject([{ costs: [{ total: 12 }] }]);
  expect(await page()).not.toMatch(/scale|twice/);
});

it('asks for the units of plain JSON, and then counts the past', async () => {
  const { node, stored, sections } = await siteWith((hour) => ({
    energy_import_t1: 900 + hour,
    water: 5_000 + 10 * hour,
    gas: 70 + hour / 4,
    storage: hour < 12 ? 1 : -0.5,
  }));
  await expect(node.cli('meter set house:water water')).rejects.toThrow('Add --unit');
  await expect(node.cli('meter set house:water water --unit W')).rejects.toThrow('not W');
  for (const line of [
    'energy_import_t1 grid --unit kWh',
    'water water --unit L',
    'gas gas --unit m³',
    'storage charge --unit kW',
  ])
    await node.cli(`meter set house:${line}`);
  await stored({ 'house energy_import_t1 kWh': 24, 'house water L': 240, 'house gas m³': 6, 'house storage kWh': 6 });
  const amounts = (await sections()).map(({ lines }) =>
    Object.fromEntries(lines.map(({ kind, amount }) => [kind, amount])),
  );
  expect(amounts).toMatchObject([{ grid: 24, charge: 12, discharge: 6, used: 18 }, { metered: 240 }, { metered: 6 }]);
});

it('prices a counter per the unit in its name, as 0.5.0 did without knowing that unit', async () => {
  const { node, rows } = await siteWith((hour) => ({ total_wh: 5_000 + 100 * hour }));
  const cost = { '': 1_200, '--per unit': 1_200, '--per kWh': 1.2 };
  for (const [per, expected] of Object.entries(cost)) {
    await node.cli(`price set house:total_wh 0.5 --currency EUR --from 2054-01-01 ${per}`.trim());
    expect(await rows('consumption --cost'), per).toMatchObject([{ cost: expected }]);
  }
});

it('explains a negative rest instead of printing it', async () => {
  const { node } = await siteWith((hour) => ({ grid_kwh: 50 + hour, barn_kwh: 50 + 2 * hour }));
  await node.cli('meter set house:grid_kwh grid');
  await node.cli('meter set house:barn_kwh consumer');
  expect(await node.cli('energy --period day --date 2054-03-10')).toMatch(/rest +unknown +.*count 24 kWh more than/);
});
