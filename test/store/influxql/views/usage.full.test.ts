import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { MINUTE_MS } from '../../../../core/base/time/units.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestNode } from '../../../support/in-process/index.ts';

async function query({ endpoints: { store, username: u, password: p } }: TestNode, q: string) {
  const response = await fetch(`${store.url}/query?${new URLSearchParams({ db: store.db, u, p, q })}`);
  return JSON.parse(await response.text()).results[0];
}

it('gives the consumption and costs of an export, at a site and at its hub', async () => {
  const settings = { gateway: { uplink: { intervalMs: 2_000 } } };
  // Summer time begins on 29 March.
  const { node: shop, clock } = await startSite({ at: '2054-03-31T12:00Z', settings });
  const [hub, random] = [await TestNode.prepare(), seededRandom(81)];
  onTestFinished(() => hub.destroy());
  hub.configure(settings);
  await hub.up();
  await shop.cli('site set --time-zone Europe/Berlin --yes');
  const client = await connect(shop, shop.endpoints);
  for (let at = 0; at < 170; at++) {
    const reading = { ts: Date.UTC(2054, 2, 26) + at * 43 * MINUTE_MS, energy: 100 + at + 3 * random.next() };
    await client.publishAsync('mesh/v1/home/room/state', JSON.stringify({ ...reading, power: 500 }), { qos: 1 });
  }
  await client.endAsync();
  await eventually(() => shop.cli('metric set room energy --kind net'));
  await shop.cli('meter set room:power consumer');
  await shop.cli('hub connect --history', (await hub.json('hub invite shop')).token);

  const RANGE = "time >= '2054-03-27' AND time < '2054-03-31'";
  // Each attempt advances the clock by `waitMs`, so a long wait needs a timeout that allows for several.
  const costsAt = (node: TestNode, sensor: string, waitMs = 2_000) =>
    eventually(async () => {
      await clock.advance(waitMs, { stepMs: 1_000 });
      const text = await shop.cli(
        'data consumption --metric energy --cost --every 1d --from 2054-03-27 --to 2054-03-31 --json',
      );
      const days = text
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
      const { series } = await query(
        node,
        `SELECT sum(amount), sum(cost) FROM lattice_usage WHERE sensor = '${sensor}' AND ${RANGE} GROUP BY time(1d), currency fill(none) tz('Europe/Berlin')`,
      );
      expect(series.flatMap(({ values }: { values: unknown[] }) => values)).toEqual(
        days.map(({ consumption, cost }) => [
          expect.any(String),
          expect.closeTo(consumption, 4),
          cost ? expect.closeTo(cost, 4) : null,
        ]),
      );
      return days.map(({ currency }) => currency ?? '-').join(' ');
    }, 30 * waitMs);

  await shop.cli('price set electricity 0.30 --currency EUR --from 2054-03-28 --rate 22:30-06:00=0.10');
  await shop.cli('jobs run consumption --wait');
  expect(await costsAt(shop, 'room: Energy')).toBe('- EUR EUR EUR');
  await costsAt(hub, 'room: Energy', 5 * MINUTE_MS);
  await eventually(async () => {
    const { series } = await query(hub, `SELECT sum(amount) FROM lattice_usage WHERE metric = 'power' AND ${RANGE}`);
    expect(series?.[0].values[0][1]).toBeCloseTo(48);
  });
  const total = `SELECT sum(cost) FROM lattice_usage WHERE metric = 'energy' AND ${RANGE}`;
  expect(await query(shop, total)).toEqual({ statement_id: 0, messages: [expect.anything()] });

  await shop.cli('price set room:energy 0.50 --currency USD --from 2054-03-30');
  for (const node of [shop, hub]) expect(await costsAt(node, 'room: Energy')).toBe('- EUR EUR USD');
  for (const rest of ["AND time >= '2054-03-29'", 'AND amount > 0']) {
    const { series } = await query(shop, `${total} ${rest}`);
    expect(series).toMatchObject([{ tags: { currency: 'EUR' } }, { tags: { currency: 'USD' } }]);
    expect(series).toEqual((await query(shop, `${total} ${rest} GROUP BY currency`)).series);
  }
  expect((await query(shop, `${total} AND time >= '2054-03-30'`)).series[0].tags).toBeUndefined();
  expect(JSON.stringify((await query(shop, `${total} AND amount > 0`)).messages)).toContain('has no price');

  await shop.cli('device rename room dairy');
  await shop.cli('device set dairy --label Milk');
  await shop.cli('jobs run consumption --wait');
  expect(await costsAt(shop, 'Milk: Energy')).toBe('- EUR EUR USD');

  await shop.cli('metric set dairy energy --scale 2');
  expect(await costsAt(shop, 'Milk: Energy')).toBe('- - - -');

  await shop.cli('device remove dairy --yes');
  await eventually(async () => {
    await clock.advance(2_000, { stepMs: 1_000 });
    expect(
      (await query(shop, "SELECT count(value) FROM lattice_value WHERE metric = 'energy' GROUP BY device, live"))
        .series,
    ).toMatchObject([{ tags: { device: 'dairy', live: 'false' }, values: [[expect.any(String), 170]] }]);
  });
});
