import { expect, it } from 'vitest';
import { queryStore } from '../../../../../core/site/local-mesh/store-query.ts';
import { eventually } from '../../../../support/eventually.ts';
import { IS_FULL } from '../../../../support/tier.ts';
import { Estate, type Row, rowsOf } from '../lineage/estate.ts';

const [DELETE, RENAME] = ['data delete --device * --yes', 'device rename meter main --yes'];

const CASES: [string[], string][] = [
  [[RENAME, DELETE], 'before'],
  [[RENAME, DELETE], 'after'],
  [[DELETE], 'before'],
  [[RENAME], 'before'],
];

it.each(IS_FULL ? CASES : CASES.slice(0, 1))(
  "keeps a stolen site's figures through %j, undone %s a restore",
  async (edits, when) => {
    const estate = await Estate.start();
    const [{ hub }, shop] = [estate, await estate.install()];
    async function figures() {
      const of = '--site shop --device meter';
      const { alerts, notes, rules } = await hub.json(`data report ${of} --month 2030-03 --metric energy`);
      const { cost } = await hub.json(`data consumption ${of} --cost --every 1d --from 2030-03-02 --to 2030-03-03`);
      const rollups = await queryStore(
        hub.endpoints,
        `SELECT sum(energy_count) FROM "1h".reading WHERE site = 'shop' AND time < '2030-03-03' GROUP BY device`,
      );
      return {
        cost,
        rows: await rowsOf(hub, 'shop'),
        hours: rollups.map(({ tags, values }) => [tags?.['device'], values[0]?.[1]]),
        limits: rules.entries,
        notes: notes.entries,
        alerts: alerts.entries,
      };
    }
    async function shows(expected: object) {
      await estate.clock.advance(180_000, { stepMs: 60_000 });
      await eventually(async () => expect(await figures()).toMatchObject(expected), 20_000, 1_000);
    }
    await estate.import(
      shop,
      Array.from({ length: 11 }, (_, at): Row => ['meter', Date.UTC(2030, 2, 2, at), 90 + 10 * at]),
    );
    await shop.cli('alert add low --device meter --when', 'energy < 195');
    await estate.publish(shop, 'meter', 190.001);
    await eventually(() => shop.cli('alert ack low'));
    await estate.publish(shop, 'meter', 200);
    await shop.cli('price set meter:energy 0.5 --currency EUR --from 2030-01-01');
    await shop.cli('note add meter Serviced --at 2030-03-02');
    await estate.invite(shop, 'shop', '--history');
    await estate.untilOk('shop');
    await shows({ cost: expect.closeTo(50), hours: [['meter', 11]], limits: [{}], notes: [{}], alerts: [{}, {}, {}] });
    const [before, backup] = [await figures(), await estate.backUp(shop)];
    expect(await hub.cli('hub deletions')).toContain('No deletions');

    await shop.cli('price set meter:energy 9 --currency EUR --from 2030-03-01');
    await shop.cli('alert remove low');
    await shop.cli('note remove', (await shop.json('note list meter'))[0].id);
    await shows({ cost: expect.closeTo(900, 1), limits: [{}, {}], notes: [] });
    for (const edit of edits) await shop.cli(edit);
    await estate.untilOk('shop');
    expect(await rowsOf(hub, 'shop')).toEqual(await rowsOf(shop));
    expect(await hub.cli('audit list --json')).toContain('"kind":"records"');

    await hub.cli('hub revoke shop');
    const undo = () => hub.cli('hub undo --site shop --since 1d').then(() => shows(before));
    if (when === 'before') await undo();

    await estate.invite(await estate.restore(backup, shop), 'shop');
    await estate.untilOk('shop');
    if (when === 'after') await undo();
    await shop.cli('hub backfill');
    await shows(before);
  },
);
