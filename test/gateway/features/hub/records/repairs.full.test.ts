import { expect, it } from 'vitest';
import type { Limit } from '../../../../../core/history/report/index.ts';
import { eventually } from '../../../../support/eventually.ts';
import type { TestNode } from '../../../../support/in-process/index.ts';
import { Estate, type Row } from '../lineage/estate.ts';

it('keeps a past cost and record through a restore and a reinstallation, and fills a new hub', async () => {
  const estate = await Estate.start();
  const shop = await estate.invite(await estate.install(), 'shop', '--history');
  async function figures(node: TestNode, device = 'meter') {
    const of = `--device ${device}${node === estate.hub ? ' --site shop' : ''}`;
    const past = await node.json(`data report ${of} --month 2030-02 --metric energy`);
    const { alerts, sections, toMs } = await node.json(`data report ${of} --month 2030-03 --metric energy`);
    const { cost } = await node.json(`data consumption ${of} --cost --every 1mo --from 2030-02-01 --to 2030-02-28`);
    const [{ unknownLimits, days }] = past.sections;
    const limits = sections[0].limits.map(({ value, during }: Limit) => ({ value, fromMs: during?.[0]?.[0] }));
    const kept = {
      cost,
      limits,
      unknownLimits,
      days,
      notes: past.notes,
      warnings: past.warnings,
      alerts: alerts.entries,
    };
    return { kept, isSplit: sections[0].limits.some(({ during }: Limit) => during?.[0]?.[1] !== toMs) };
  }
  async function expectAtHub(expected: object, device?: string) {
    await estate.untilOk('shop');
    await eventually(async () => expect(await figures(estate.hub, device)).toEqual(expected), 20_000, 1_000);
  }
  await estate.import(
    shop,
    Array.from({ length: 11 }, (_, at): Row => ['meter', Date.UTC(2030, 1, 27, at), 100 + 10 * at]),
  );
  await shop.cli('alert add low --device meter --when', 'energy < 205');
  await estate.publish(shop, 'meter', 200);
  await eventually(() => shop.cli('alert ack low'));
  await estate.publish(shop, 'meter', 210);
  await estate.untilOk('shop');
  await shop.cli('price set meter:energy 0.5 --currency EUR --from 2030-01-01');
  await shop.cli('note add meter Serviced --at 2030-02-27');
  const own = await figures(shop);
  expect(own.kept).toMatchObject({
    cost: 50,
    limits: [{ value: 205 }],
    notes: { entries: [{}] },
    alerts: [{}, {}, {}],
  });
  await expectAtHub(own);

  const backup = await estate.backUp(shop);
  await shop.cli('device rename meter main --yes');
  await expectAtHub(own, 'main');
  await estate.restore(backup, shop);
  await expectAtHub(own);

  await estate.hub.interrupt();
  estate.hub = await estate.install();
  await estate.invite(shop, 'shop');
  await expectAtHub(own);

  await shop.destroy();
  const fresh = await estate.install();
  await estate.publish(fresh, 'meter', 220);
  await fresh.cli('price set meter:energy 9 --currency EUR --from 2030-01-01');
  await estate.invite(fresh, 'shop', '--history');
  await expectAtHub({ ...own, isSplit: true });
});
