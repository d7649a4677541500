import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../../../core/base/time/units.ts';
import { eventually } from '../../../../support/eventually.ts';
import { lattice } from '../../../../support/mesh.ts';
import { firstOf } from '../../../../support/tier.ts';
import { Estate, type Row, reachesState, rowsOf } from './estate.ts';

/** A shop whose meter has used 235 kWh in 48 readings. */
async function withShop() {
  const estate = await Estate.start();
  const shop = await estate.invite(await estate.install(), 'shop', '--history');
  const old = Array.from({ length: 48 }, (_, at): Row => ['meter', Date.UTC(2030, 2, 4, 1, 10 * at), 100 + 5 * at]);
  await estate.import(shop, old);
  const atHub = () => estate.untilOk('shop').then(() => rowsOf(estate.hub, 'shop'));
  expect(await atHub()).toEqual(old);
  return { estate, shop, old, atHub };
}

it('lets a reinstalled site delete and rename only its own readings [full]', async () => {
  const { estate, shop, old, atHub } = await withShop();
  await shop.destroy();
  const fresh = await estate.invite(await estate.install(), 'shop', '--history');
  for (const energy of [1, 2]) await estate.publish(fresh, 'meter', energy);
  await estate.import(fresh, [['meter', old[9]![1] + 1_000, 3]]);
  expect(await atHub()).toHaveLength(51);
  await fresh.cli('data delete --device meter --yes');
  expect(await atHub()).toEqual(old);

  await estate.publish(fresh, 'meter', 4);
  await estate.passHours(2);
  await estate.publish(fresh, 'meter', 5);
  await atHub();
  await fresh.cli('device rename meter main --yes');
  expect(await atHub()).toEqual([...(await rowsOf(fresh)), ...old]);
});

it('refuses a copy, even if it starts first, and says so at both ends [full]', async () => {
  const { estate, shop, old, atHub } = await withShop();
  const copy = await estate.copy(shop);
  await copy.up();
  await shop.up();
  await copy.cli('data delete --device * --yes');
  await estate.publish(copy, 'meter', 1);
  await reachesState(copy, 'copy');
  for (const { dataDir } of [copy, estate.hub])
    expect(await lattice('status', '--data', dataDir)).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('copy of shop'),
    });
  expect((await estate.detailOf('shop')).site).toMatchObject({
    health: 'warning',
    headline: expect.stringContaining('copy'),
  });

  // The copy does not take over while the original is off, or the hub restarts.
  await shop.interrupt();
  await estate.hub.interrupt();
  await estate.hub.up();
  await estate.clock.advance(20_000);
  await reachesState(copy, 'copy');
  await copy.interrupt();
  await shop.up();
  expect(await atHub()).toEqual(old);
});

it.each(firstOf(['restored in place', 'restored at a new address', 'new']))('fills a hub that is %s', async (how) => {
  const { estate, shop, old, atHub } = await withShop();
  const backup = await estate.backUp(estate.hub);
  await estate.import(shop, [['boiler', old[0]![1] - 100 * HOUR_MS, 1]]);
  await shop.cli('device rename meter main --yes');
  await estate.publish(shop, 'pump', 2);
  await atHub();
  await estate.hub.interrupt();
  const machine = how === 'restored in place' ? estate.hub : await estate.machine();
  estate.hub = how === 'new' ? await estate.install() : await estate.restore(backup, machine, '--keep-sites');
  if (how !== 'restored in place') await estate.invite(shop, 'shop');
  expect(await atHub()).toEqual(await rowsOf(shop));
});

it.each(['rename meter main', 'merge meter spare'])(
  'counts a meter once if a restore loses `device %s` [full]',
  async (edit) => {
    const { estate, shop, old, atHub } = await withShop();
    await estate.publish(shop, 'spare', 335);
    const backup = await estate.backUp(shop);
    await estate.import(shop, [['meter', old[9]![1] + 300_000, 147]]);
    const before = await atHub();
    await shop.cli(`device ${edit} --yes`);
    expect(await atHub()).not.toContainEqual(old[0]);
    await estate.restore(backup, shop);
    await shop.cli('hub backfill');
    expect(await atHub()).toEqual(before);
    const used = await estate.hub.cli('data consumption --site shop --every 1d --from 2030-03-04 --json');
    expect(
      used
        .trim()
        .split('\n')
        .reduce((sum, line) => sum + (JSON.parse(line).consumption ?? 0), 0),
    ).toBe(235);
  },
);

it('admits a joining node, and restores a site of two nodes as one [full]', async () => {
  const { estate, shop, old, atHub } = await withShop();
  const second = await estate.install('--join', (await shop.json('token create')).token);
  const nodes = async () => (await estate.detailOf('shop')).nodes.filter(({ isStale }) => !isStale);
  await eventually(async () => expect(await nodes()).toHaveLength(2));
  const backup = await estate.backUp(shop);
  await estate.publish(second, 'meter', 999);
  const all = await atHub();
  await Promise.all([shop.destroy(), second.destroy()]);
  const restored = await estate.restore(backup, await estate.machine());
  await restored.cli('data delete --device meter --yes');
  expect(await atHub()).toEqual(all.slice(old.length));

  const { deletions } = await estate.hub.json('hub deletions');
  expect(deletions).toMatchObject([{ kind: 'delete', readings: old.length }]);
  await estate.hub.cli('hub undo', deletions[0].id);
  expect(await atHub()).toEqual(all);
});

it('takes an unused invitation for no installation, and refills only the earlier readings that were sent', async () => {
  const estate = await Estate.start();
  const [shop, nowMs] = [await estate.install(), estate.clock.wallMs()];
  await shop.cli('price set electricity 0.5 --currency EUR --from 2030-01-01');
  await estate.import(shop, [['private', nowMs - 2 * HOUR_MS, 1]]);
  await estate.hub.cli('hub invite shop');
  await estate.invite(shop, 'shop');
  for (const energy of [10, 20]) await estate.publish(shop, 'meter', energy, nowMs - 3 * HOUR_MS + energy * 60_000);
  const sent = (await rowsOf(shop)).slice(1);
  expect(sent.map(([, atMs]) => atMs < nowMs)).toEqual([true, true]);
  await eventually(async () =>
    expect(await estate.hub.json('data consumption --site shop --cost --every 1d --from 2030-03-04')).toMatchObject({
      cost: 5,
    }),
  );
  await estate.hub.destroy();
  estate.hub = await estate.install();
  await estate.invite(shop, 'shop');
  await eventually(async () => expect(await rowsOf(estate.hub, 'shop')).toEqual(sent));
});

it('tells a copy from the original at each node of a hub [full]', async () => {
  const { estate, shop, old, atHub } = await withShop();
  const first = estate.hub;
  for (const _ of [2, 3]) estate.hub = await estate.install('--join', (await first.json('token create')).token);
  await estate.invite(shop, 'shop');
  await atHub();
  const copy = await estate.copy(shop);
  await estate.hub.interrupt();
  estate.hub = first;
  await shop.up();
  await copy.up();
  await estate.publish(copy, 'meter', 1);
  await estate.publish(shop, 'meter', 999);
  await reachesState(copy, 'copy');
  await copy.interrupt();
  expect(await atHub()).toEqual([...old, ['meter', expect.any(Number), 999]]);
});
