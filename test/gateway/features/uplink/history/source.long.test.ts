import { expect, it } from 'vitest';
import { DAY_MS } from '../../../../../core/base/time/units.ts';
import { EDITS } from '../../../../../core/operations/edits.ts';
import { HUB } from '../../../../../core/operations/hub.ts';
import { HUB_HISTORY } from '../../../../../core/operations/hub-history.ts';
import { SITES } from '../../../../../core/operations/sites.ts';
import { cleanup, SITE } from '../../../../broker/support/harness.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../../../../store/servers.ts';
import { eventually } from '../../../../support/eventually.ts';
import { startHub, startSite, type TestNode } from '../../../../support/hub.ts';
import { reading, START_MS } from '../../hub/history/pair.ts';

const write = (node: TestNode, site: string, atMs: number, t: number) =>
  node.site.store.write([{ ...reading('a', atMs, { t }), tags: { site, device: 'a' } }]);

it('carries history, edits and a retiming over the link, and reports what stays different', async () => {
  const server = await startEmbedded();
  cleanup(() => server.stop());
  const on = (database: string) => ({
    config: { store: { url: server.url, database, username: USERNAME, password: PASSWORD } },
  });
  const hub = await startHub(on('hub'));
  const shop = await startSite(hub, 'shop', on('shop'));
  const reaches = (rows: string[], site = 'shop') =>
    eventually(async () => {
      const [found] = await hub.site.store.query(`SELECT "device", "t" FROM reading WHERE "site" = '${site}'`);
      expect(found?.values.map(([, device, t]) => `${device}${t}`) ?? []).toEqual(rows);
    });
  await expect(hub.call(HUB_HISTORY.get)).rejects.toThrow('not connected');
  await expect(shop.call(HUB_HISTORY.backfill, { from: 'soon' })).rejects.toThrow('is not a time');
  for (const t of [1, 2, 3]) await write(shop, SITE, START_MS + (t === 1 ? -9 * DAY_MS : t), t);
  await write(hub, SITE, START_MS, 9);
  await shop.call(HUB_HISTORY.backfill, { from: '5d' });
  await reaches(['a2', 'a3']);

  await hub.call(EDITS.delete, { device: ['a'], dryRun: false });
  await reaches([], SITE);
  await reaches(['a2', 'a3']);

  await write(hub, 'shop', START_MS + 2 - DAY_MS, 2);
  await shop.site.readings.retimer.onMoved?.([START_MS, START_MS + 3], [-DAY_MS]);
  await reaches(['a2', 'a3']);

  // A deletion made while the site is disconnected still reaches the hub once the site has enrolled again.
  await shop.call(HUB.disconnect);
  await shop.call(EDITS.delete, { device: ['a'], value: 3, dryRun: false });
  await shop.call(HUB.connect, { token: await hub.invite('shop', { replace: true }) });
  await shop.call({ ...EDITS.rename, path: `/devices/${SITE}/a/rename` } as never, { to: 'b', dryRun: false } as never);
  await reaches(['b2']);

  await write(hub, 'shop', START_MS + 9, 7);
  await shop.call(HUB_HISTORY.backfill, {});
  await reaches(['b1', 'b2', 'a7']);
  await eventually(async () => expect((await shop.call(HUB_HISTORY.get)).differing).toHaveLength(1));
  await eventually(async () =>
    expect(JSON.stringify(await hub.call(SITES.get, undefined, 'shop'))).toContain('different readings'),
  );
  expect((await shop.call(HUB_HISTORY.backfill, { accept: true })).differing).toEqual([]);
});
