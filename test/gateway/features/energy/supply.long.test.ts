import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';

const expectGrafanaCost = (node: TestNode, where: string, cost: number) =>
  eventually(async () => {
    const { username: u, password: p, store } = node.endpoints;
    const q = `SELECT sum(cost) FROM lattice_usage WHERE ${where}`;
    const response = await fetch(`${store.url}/query?${new URLSearchParams({ db: store.db, u, p, q })}`);
    expect(JSON.parse(await response.text()).results[0].series?.[0].values[0][1]).toBeCloseTo(cost);
  });

it('gives Grafana the same bill if the main register began late, and the other was retired', async () => {
  const { node } = await startSite({ at: '2054-03-05T12:00Z' });
  await node.cli('site set --time-zone UTC --yes');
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
  const { node } = await startSite({ at: '2054-03-09T12:00Z' });
  await node.cli('site set --time-zone UTC --yes');
  const [file, days] = [`${node.dataDir}/days.csv`, [1, 2, 3, 4, 5]];
  await writeFile(file, ['time,energy (kWh)', ...days.map((day) => `2054-03-0${day},${day}`)].join('\n'));
  await node.cli(`store import ${file} --device days --kind amount`);
  await node.cli('meter set days:energy grid');
  await node.cli('price set electricity 5 --currency EUR --from 2054-01-01 --rate 00:00-06:00=1');
  await node.cli('jobs run consumption');
  for (const day of days)
    expect.soft(await node.json(`energy --period day --date 2054-03-0${day}`), `day ${day}`).toMatchObject({
      current: { sections: [{ costs: [{ total: 4 * day }], costNotes: expect.arrayContaining(['cost-estimated']) }] },
    });
  for (const day of days) await expectGrafanaCost(node, `time = '2054-03-0${day}'`, 4 * day);
});
