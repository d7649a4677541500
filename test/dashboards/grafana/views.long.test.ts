import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { connect } from '../../server/served-node.ts';
import { TestNode, TestSite } from '../../support/in-process/index.ts';
import { patiently } from '../../support/patiently.ts';
import { firstOf } from '../../support/tier.ts';
import { DashboardView, type Store } from '../support/grafana-view.ts';
import type { Exported } from '../support/seeded-site.ts';

const HOUR = 3_600_000;
const BERLIN = { name: 'Europe/Berlin', offsetMs: HOUR };
const LABELS: Record<string, string> = { room: `Bob's "cold" /room/ $site \${metric} $& \\d (1)`, vault: 'Vault' };
/** Three days around each of Berlin's daylight saving changes. The middle day has 23 hours in spring, and 25 in autumn. */
const SEASONS = [
  ['2054-03-28T00:00+01:00', '2054-03-31T00:00+02:00'],
  ['2054-10-24T00:00+02:00', '2054-10-27T00:00+01:00'],
].map(([from = '', to = '']) => ({ from, to, fromMs: Date.parse(from), toMs: Date.parse(to) - 1 }));
const AUTUMN = SEASONS[1]!;

let site: TestSite;
let hub: TestNode;
const stores: Record<string, Store> = {};

function open(account: string, name: string, range = AUTUMN, picks: Record<string, string> = {}) {
  const dashboard = DASHBOARDS.find(({ uid }) => uid === `lattice-${name}`)!;
  return DashboardView.open(dashboard, stores[account]!, range, { site: 'shop', ...picks }, BERLIN);
}

async function points(view: DashboardView, title: string) {
  return (await view.drawn(title)).flatMap(({ name, times, values }) =>
    times.flatMap((ms, at) => (values[at] === null ? [] : [[name, ms, values[at]]])),
  );
}

async function publish(node: TestNode, device: string, base: number): Promise<void> {
  const client = await connect(node, node.endpoints);
  for (const { fromMs, toMs } of SEASONS)
    for (let ts = fromMs, at = 0; ts <= toMs + 1; ts += HOUR, at++) {
      const energy = (base * (ts - SEASONS[0]!.fromMs)) / HOUR + 100;
      const reading = { ts, temperature: base + at / 10, humidity: 50 + base, energy, contact: at % 5 === 0 };
      await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(reading), { qos: 1 });
    }
  await client.endAsync();
}

beforeAll(async () => {
  site = await TestSite.start({ at: '2054-10-27T03:00Z' });
  const shop = site.node;
  hub = await TestNode.start();
  await shop.cli(`site set --time-zone ${BERLIN.name} --yes`);
  await shop.cli('price set electricity 0.30 --currency EUR --from 2054-01-01 --rate 22:00-06:00=0.10');
  await hub.cli('price set electricity 9 --currency USD --from 2054-01-01');
  await Promise.all([publish(shop, 'room', 1), publish(shop, 'vault', 2), publish(hub, 'room', 3)]);
  for (const [device, label] of Object.entries(LABELS))
    await shop.cli(`device set ${device} --location ${device}s --label`, label);
  await shop.cli('hub connect --history', (await hub.json('hub invite shop')).token);
  const accounts = [
    [shop, 'owner'],
    [shop, 'grower --location rooms'],
    [hub, 'head'],
    [hub, 'keeper --site shop'],
  ] as const;
  for (const [node, account] of accounts) {
    const { username, password } = await node.json(`user add ${account}`);
    stores[username] = { url: node.endpoints.store.url, username, password };
  }
  await patiently(
    async () => {
      await site.clock.advance(HOUR / 6, { stepMs: 10_000 });
      for (const account of ['owner', 'head'])
        for (const season of SEASONS)
          expect(await points(await open(account, 'daily', season), 'Cost per day')).toHaveLength(6);
    },
    120_000,
    0,
  );
});

afterAll(async () => {
  await hub?.destroy();
  await site?.destroy();
});

describe.each(
  firstOf([
    ['a site', 'owner', ['home'], ['room', 'vault']],
    ['a user with a scope', 'grower', ['home'], ['room']],
    ['a hub', 'head', ['home', 'shop'], ['room', 'vault']],
    ["a hub's user of one site", 'keeper', ['shop'], ['room', 'vault']],
  ]),
)('the dashboards of %s', (_, account, sites, devices) => {
  async function exported(line: string, { from, to } = AUTUMN): Promise<Exported[]> {
    const text = await site.node.cli(`data ${line} --from ${from} --to ${to} --format ndjson`);
    const rows: Exported[] = text
      .trim()
      .split('\n')
      .map((row) => JSON.parse(row));
    return devices.flatMap((name) => rows.filter(({ device }) => device === name));
  }
  const lines = (rows: Exported[], suffix: string, column: 'value' | 'min' | 'max' | 'consumption' | 'cost') =>
    rows.map((row) => [LABELS[row.device] + suffix, row.ts, expect.closeTo(row[column], 4)]);

  it.each(['fleet', 'device', 'daily'])('load %s, with nothing from beyond the scope', async (name) => {
    const view = await open(account, name);
    const all = [
      view.choices,
      await view.annotations(),
      await Promise.all(view.panels.map((panel) => view.load(panel))),
    ];
    expect(view.choices['site']).toEqual(sites);
    expect(/vault/i.test(JSON.stringify(all))).toBe(devices.includes('vault'));
  });

  it.each(SEASONS)('show the exported days from $from', async (season) => {
    const daily = await open(account, 'daily', season);
    const used = await exported('consumption --cost --every 1d', season);
    expect(used.slice(0, 3).map(({ consumption }) => consumption)).toEqual([24, season === AUTUMN ? 25 : 23, 24]);
    expect(await points(daily, 'Energy per day')).toEqual(lines(used, ': Energy', 'consumption'));
    expect(await points(daily, 'Cost per day')).toEqual(lines(used, ': Energy (EUR)', 'cost'));
    const days = await exported('export --metric temperature --every 1d', season);
    expect(await points(daily, 'Lowest $metric per day')).toEqual(lines(days, ' (°C)', 'min'));
    expect(await points(daily, 'Highest $metric per day')).toEqual(lines(days, ' (°C)', 'max'));
  });

  it('show the exported readings in Fleet, under labels that stay text', async () => {
    const [fleet, rows] = [await open(account, 'fleet'), await exported('export --metric temperature')];
    expect(await points(fleet, 'Temperature')).toEqual(lines(rows, '', 'value'));
    expect(await points(fleet, '$metric by device')).toEqual(lines(rows, ' (°C)', 'value'));
    expect(await points(fleet, 'Relative humidity')).toEqual(
      lines(await exported('export --metric humidity'), '', 'value'),
    );
    const states = await points(await open(account, 'fleet', AUTUMN, { metric: 'contact' }), 'State by device');
    expect(states.filter(([, ms]) => Number(ms) % HOUR === 0)).toEqual(
      lines(await exported('export --metric contact'), ': contact', 'value'),
    );
    expect(await fleet.rows('$metric range by device')).toMatchObject(
      devices.map((device, at) => ({
        sensor: LABELS[device],
        lowest: at + 1,
        mean: expect.closeTo(at + 4.6),
        highest: at + 8.2,
      })),
    );
    expect(await fleet.rows('Current values')).toEqual(
      devices.map((device, at) => ({
        location: `${device}s`,
        sensor: LABELS[device],
        device,
        measured: AUTUMN.toMs + 1,
        temperature: at + 8.3,
        humidity: at + 51,
        contact: 0,
      })),
    );
  });

  it("offer each step of the manual's panel and alert in the query builder, and tags in ad hoc filters", async () => {
    const view = await open(account, 'fleet');
    const where = `"quantity"::tag = 'temperature'`;
    const offers = {
      'SHOW MEASUREMENTS LIMIT 100': 'lattice_value',
      'SHOW MEASUREMENTS WITH MEASUREMENT =~ /(?i)val/ LIMIT 100': 'lattice_value',
      [`SHOW MEASUREMENTS WHERE ${where} LIMIT 100`]: 'lattice_value',
      'SHOW FIELD KEYS FROM "lattice_value"': 'value',
      'SHOW TAG KEYS FROM "lattice_value"': 'sensor',
      'SHOW TAG KEYS': 'location',
      'SHOW TAG KEYS WHERE time > now() - 12h': 'quantity',
      'SHOW TAG VALUES WITH KEY = "location"': 'rooms',
      'SHOW TAG VALUES WITH KEY = "quantity" WHERE time > now() - 12h': 'temperature',
      'SHOW TAG VALUES FROM "lattice_value" WITH KEY = "quantity"': 'temperature',
      [`SHOW TAG VALUES FROM "lattice_value" WITH KEY = "location" WHERE ${where}`]: 'rooms',
    };
    for (const [query, choice] of Object.entries(offers)) expect(await view.variable(query), query).toContain(choice);
    const [policy] = await view.variable('SHOW RETENTION POLICIES on "lattice"');
    for (const from of ['"lattice_value"', `"${policy}"."lattice_value"`]) {
      const query = `SELECT mean("value") FROM ${from} WHERE (${where} AND "location"::tag = 'rooms') AND $timeFilter GROUP BY time($__interval), "sensor"::tag fill(none) ORDER BY time ASC`;
      const lines = (
        await view.load({ type: 'timeseries', targets: [{ query, alias: '$tag_sensor' } as never] })
      ).flat();
      expect(lines.map(({ name, values }) => [name, values.at(-1)])).toEqual([[LABELS['room'], 8.2]]);
    }
  });

  it('find a device by its label, and show its exported readings', async () => {
    expect((await open(account, 'device')).choices).toMatchObject({
      label: devices.map((name) => LABELS[name]),
      device: devices,
    });
    const view = await open(account, 'device', AUTUMN, { label: LABELS['room']! });
    expect(view.choices['device']).toEqual(['room']);
    const values = (await exported('export --device room --metric temperature')).map(({ value }) => value);
    const panels = {
      Last: values.slice(-1),
      Minimum: [Math.min(...values)],
      Maximum: [Math.max(...values)],
      Readings: [values.length],
      $metric: [...values, ...values, ...values],
      'Latest readings': values.slice(-50).reverse(),
    };
    for (const [title, expected] of Object.entries(panels))
      expect(
        (await points(view, title)).map(([, , value]) => value),
        title,
      ).toEqual(expected);
  });
});
