import { writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';

const expectGrafanaCost = (node: TestNode, where: string, cost: number) =>
  eventually(async () => {
    const { username: u, password: p, store } = node.endpoints;
    const q = `SELECT sum(cost) FROM lattice_usage WHERE ${where}`;
    const response = await fetch(`${store.url}/query?${new URLSearchParams({ db: store.db, u, p, q })}`);
    expect(JSON.parse(await response.text()).results[0].series?.[0].values[0][1]).toBeCloseTo(cost);
  });

it('gives Grafana the same bill if the main register began late, and the other was retired', async () => {
  const { node } = await startSite({ at: '2054-03-05T12:00Z', settings: { gateway: { timeZone: 'UTC' } } });
  for (const [device, day] of Object.entries({ next: 3, old: 1 })) {
    const file = `${node.dataDir}/${device}.csv`;
    const rows = Array.from({ length: 49 }, (_, at) => `${new Date(Date.UTC(2054, 2, day, at)).toJSON()},${900 + at}`);
    await writeFile(file, ['time,energy (kWh)', ...rows].join('\n'));
    await node.cli(`store import ${file} --device ${device}`);
  }
  await expect(node.cli('meter set next:total grid')).rejects.toThrow('Its metrics include: energy.');
  await node.cli('meter set next:energy grid');
  await node.cli('meter set old:energy grid --retired 2054-03-03');
  await node.cli('price set electricity 0.25 --currency EUR --from 2054-01-01 --standing 1/day');
  expect(await node.json('energy --from 2054-03-01 --through 2054-03-04')).toMatchObject({
    current: { sections: [{ missing: [], costs: [{ total: 28, standing: 4 }] }] },
  });
  await expectGrafanaCost(node, "time < '2054-03-05'", 28);
});

it("prices a day's amount over the day in Grafana, and on the page of that day", async () => {
  const { node } = await startSite({ at: '2054-03-09T12:00Z', settings: { gateway: { timeZone: 'UTC' } } });
  const [file, days] = [`${node.dataDir}/days.csv`, [1, 2, 3, 4, 5]];
  await writeFile(file, ['time,energy (kWh)', ...days.map((day) => `2054-03-0${day},${day}`)].join('\n'));
  await node.cli(`store import ${file} --device days --kind amount`);
  await node.cli('meter set days:energy grid');
  await node.cli('price set electricity 5 --currency EUR --from 2054-01-01 --rate 00:00-06:00=1');
  await node.cli('jobs run consumption --wait');
  for (const day of days)
    expect.soft(await node.json(`energy --period day --date 2054-03-0${day}`), `day ${day}`).toMatchObject({
      current: { sections: [{ costs: [{ total: 4 * day }], costNotes: expect.arrayContaining(['cost-estimated']) }] },
    });
  for (const day of days) await expectGrafanaCost(node, `time = '2054-03-0${day}'`, 4 * day);
});

it("gives a hub's Grafana the bill of a supply whose meters have their own prices [full]", async () => {
  const settings = { gateway: { timeZone: 'UTC', uplink: { intervalMs: 2_000 } } };
  const { node, clock } = await startSite({ at: '2054-03-05T12:00Z', settings });
  const hub = await TestNode.prepare();
  onTestFinished(() => hub.destroy());
  hub.configure(settings);
  await hub.up();
  const client = await connect(node, node.endpoints);
  for (let hour = 0; hour <= 48; hour++) {
    const reading = { ts: Date.UTC(2054, 2, 1, hour), night: 900 + hour, out: 70 + hour };
    const text = JSON.stringify({ ...reading, ...(hour >= 24 && { power: 2_000 }) });
    await client.publishAsync('mesh/v1/home/main/state', text, { qos: 1 });
  }
  await client.endAsync();
  for (const line of ['power grid', 'night grid --unit kWh', 'out export --unit kWh'])
    await eventually(() => node.cli(`meter set main:${line}`));
  for (const price of ['electricity 1 --standing 2/day', 'main:power 0.5', 'main:night 0.25', 'main:out 0.125'])
    await node.cli(`price set ${price} --currency EUR --from 2054-01-01`);
  await node.cli('hub connect --history', (await hub.json('hub invite shop')).token);
  // The hub computes a site's consumption every half hour.
  await clock.advance(31 * 60_000, { stepMs: 10_000 });
  await expectGrafanaCost(hub, "time < '2054-03-03'", 48 * (0.5 + 0.25 - 0.125) + 2 * 2);
});
