import { expect, it } from 'vitest';
import { logIn } from '../../../../dashboards/support/session.ts';
import { connect } from '../../../../server/served-node.ts';
import { eventually } from '../../../../support/eventually.ts';
import { Estate, type Row } from './estate.ts';

it('keeps the past consumption of a meter that a reinstalled site has in another unit', async () => {
  const estate = await Estate.start();
  const { hub } = estate;
  const shop = await estate.invite(await estate.install(), 'shop', '--history');
  const rows = Array.from({ length: 48 }, (_, at): Row => ['meter', Date.UTC(2030, 2, 4, 1, 10 * at), 100 + 5 * at]);
  // Unlike `meter`, the device `tap` gets no unit at this installation, so the hub has its reading without one.
  await estate.import(shop, [...rows, ['tap', rows[0]![1], 1]], 'used');
  await shop.cli('metric set meter used --unit kWh --kind total');
  await estate.untilOk('shop');
  const consumption = async () =>
    (await hub.cli('data export --site shop --every 1d'))
      .trim()
      .split(/\r?\n/)
      .slice(1)
      .map((line) => line.split(',').slice(7, 9).join(' '));
  expect(await consumption()).toEqual(['235 kWh', ' ']);
  await estate.passHours(2);
  await shop.cli('metric set meter used --unit L --kind total');
  await eventually(async () => expect(await consumption()).toEqual(['235 L', ' ']));
  await shop.destroy();
  const [{ id }] = (await hub.json('hub deletions')).deletions;
  await eventually(async () => expect(await hub.cli('audit list --json')).toContain(id));
  await hub.cli('hub undo', id);
  expect(await consumption()).toEqual(['235 kWh', ' ']);

  const fresh = await estate.invite(await estate.install(), 'shop', '--history');
  const client = await connect(fresh, fresh.endpoints);
  for (const used of [400_000, 400_007])
    for (const device of ['meter', 'tap']) {
      await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify({ used }), { qos: 1 });
      await eventually(() => fresh.cli(`metric set ${device} used --unit Wh --kind total`));
      await estate.clock.advance(1_000);
    }
  await client.endAsync();
  await estate.untilOk('shop');
  expect(await consumption()).toEqual(['235 kWh', '7 Wh', ' ', '7 Wh']);

  const session = await logIn(hub, { username: 'operator', password: hub.endpoints.password });
  const get = async (path: string) => (await session.send('GET', `/api${path}&site=shop`)).body;
  const series = 'device=meter&metric=used&sinceMs=86400000';
  const warnings = [expect.stringContaining('unit has changed')];
  const chart = await get(`/history?${series}`);
  expect(chart).toMatchObject({ warnings, stats: [[400_000, 400_007, 2, 400_007]] });
  expect(chart.overall.mean).toBeGreaterThanOrEqual(400_000);
  expect(await get(`/history/consumption?${series}`)).toMatchObject({
    warnings,
    periods: [expect.arrayContaining([7])],
  });
  expect(await get('/tiles?ids=meter&amounts=true')).toMatchObject([{ amounts: [{ amount: 7 }] }]);
});
