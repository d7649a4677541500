import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { firstOf } from '../../../support/tier.ts';
import { modelOf } from './model.ts';

type Series = { tags: { device: string }; values: [string, number | null][] };

async function query({ endpoints }: TestNode, q: string, { username: u, password: p } = endpoints): Promise<Series[]> {
  const { url, db } = endpoints.store;
  const [result] = JSON.parse(
    await (await fetch(`${url}/query?${new URLSearchParams({ db, u, p, q })}`)).text(),
  ).results;
  expect(result.error).toBeUndefined();
  return result.series ?? [];
}

// Each case starts on the Thursday before the clocks change, and includes the start of a month.
it.each(
  firstOf([
    [1, 'Europe/Berlin', '2054-03-26T00:00+01:00'],
    [2, 'America/New_York', '2054-10-29T00:00-04:00'],
  ]),
)('agrees with the bill of seed %i in %s', async (seed, timeZone, start) => {
  const { dates, prices, readings, costs } = modelOf(seed, timeZone, start);
  const settings = { gateway: { uplink: { intervalMs: 2_000 } } };
  const { node: farm, clock } = await startSite({ at: `${dates[8]}T12:00Z`, settings });
  await farm.cli(`site set --time-zone ${timeZone} --yes`);
  const client = await connect(farm, farm.endpoints);
  await Promise.all(
    readings.map(([device, values]) =>
      client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(values), { qos: 1 }),
    ),
  );
  await client.endAsync();
  await eventually(() => farm.cli('metric set cabin energy --kind net'));
  await farm.cli('metric set well volume --kind total --unit L');
  // Set the prices while `barn` and `mains` have the wrong meter roles, then correct the roles. The costs must follow the corrected roles.
  for (const role of ['barn:energy grid', 'mains:energy export', 'well:volume water'])
    await farm.cli(`meter set ${role}`);
  for (const price of prices) await farm.cli(`price set ${price}`);
  for (const role of ['barn:energy consumer', 'mains:energy grid', 'roof:energy export', 'shed:energy export'])
    await farm.cli(`meter set ${role}`);
  // A register that repeats the supply's price changes no cost.
  await farm.cli(`price set ${prices[1]!.replace('electricity', 'mains:energy').replace(' --standing 15/month', '')}`);
  await farm.cli(`price set shed:energy -0.005 --currency EUR --from ${dates[5]} --spot market:hourly,1h,cents`);

  const known = Object.entries(costs).filter(([, cost]) => !Number.isNaN(cost));
  const expected = Object.fromEntries(known.map(([key, cost]) => [key, expect.closeTo(cost, 4)]));
  const keyOf = (device: string, time: string) => `${device.replace('new-', '')} ${time.slice(0, 10)}`;
  const consumption = `data consumption --cost --every 1d --from ${dates[0]} --to ${dates[8]} --json`;
  const exported = async (node: TestNode, ...more: string[]) => {
    const rows = (await node.cli(consumption, ...more))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    return Object.fromEntries(
      rows.flatMap((row) => (/no-price/.test(row.note) ? [] : [[keyOf(row.device, row.time), row.cost]])),
    );
  };
  const daily = `SELECT sum(cost) FROM lattice_usage WHERE time >= '${dates[0]}' AND time < '${dates[8]}' GROUP BY time(1d), device fill(none) tz('${timeZone}')`;
  const viewed = async (node: TestNode, user?: TestNode['endpoints']) =>
    Object.fromEntries(
      (await query(node, daily, user)).flatMap(({ tags, values }) =>
        values.map(([time, cost]) => [keyOf(tags.device, time), cost]),
      ),
    );
  const agrees = (read: () => Promise<object>, what: string) =>
    eventually(async () => {
      await clock.advance(2_000, { stepMs: 1_000 });
      expect(await read(), what).toEqual(expected);
    }, 300_000);
  const bothAgree = async (what: string) => {
    await farm.cli('jobs run consumption');
    for (const read of [exported, viewed]) await agrees(() => read(farm), `${read.name} ${what}`);
  };
  await agrees(() => exported(farm), 'from readings');
  await bothAgree('from stored consumption');
  expect((await lattice(...consumption.split(' '), '--data', farm.dataDir)).stderr).toContain(
    `market:quarterly has no price for ${dates[6]} 03:00`,
  );

  const month = start.slice(0, 7);
  const total = known.reduce((sum, [key, cost]) => sum + (key.startsWith(`cabin ${month}`) ? cost : 0), 0);
  expect(await farm.cli(`data report --device cabin --month ${month} --output -`)).toContain(
    `Total cost: €${total.toFixed(2)}.`,
  );
  expect(await farm.cli(`data report --device mains --month ${dates[6]!.slice(0, 7)} --output -`)).toContain(
    'Total cost: unknown. A price is missing on 1 of',
  );

  if (seed === 1) {
    const hub = await TestNode.prepare();
    onTestFinished(() => hub.destroy());
    hub.configure(settings);
    await hub.up();
    await farm.cli('hub connect --history', (await hub.json('hub invite farm')).token);
    await agrees(() => exported(hub, '--site', 'farm'), 'exported at the hub');
    // A hub stores its sites' consumption at its start, and then only every half hour.
    await hub.interrupt();
    await hub.up();
    return agrees(() => viewed(hub), 'viewed at the hub');
  }
  const tenant = await farm.json('user add tenant --role reader --device barn');
  const fixed = dates.slice(0, 4).map((date) => `barn ${date}`);
  await eventually(async () => expect(Object.keys(await viewed(farm, tenant))).toEqual(fixed));

  for (const device of ['market', 'mains', 'roof']) await farm.cli(`device rename ${device} new-${device}`);
  await bothAgree('after renames');

  await farm.cli('site set --retention 1d --yes');
  await eventually(async () => {
    for (const job of ['rollups', 'retention']) await farm.cli(`jobs run ${job}`);
    expect(await query(farm, `SELECT count(quarterly) FROM reading WHERE time < '${dates[7]}'`)).toEqual([]);
  });
  await bothAgree('after the readings expired');
});
