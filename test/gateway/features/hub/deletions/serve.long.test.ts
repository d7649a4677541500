import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../../../../core/base/time/units.ts';
import { rows } from '../../../../compatibility/serve-scenario.ts';
import { eventually } from '../../../../support/eventually.ts';
import { TestNode } from '../../../../support/in-process/index.ts';
import { sweep } from '../../../../support/tier.ts';
import { START_MS } from '../history/pair.ts';

it("audits a site's deletion, waits for disk space, and undoes it from a backup", async () => {
  const [hub, shop, restored] = [await TestNode.prepare(), await TestNode.prepare(), await TestNode.prepare()];
  onTestFinished(async () => void (await Promise.all([hub, shop, restored].map((node) => node.destroy()))));
  shop.configure({ gateway: { uplink: { intervalMs: 500 } } });
  await Promise.all([hub.up(), shop.up()]);
  const file = join(shop.dataDir, 'old.lp');
  writeFileSync(
    file,
    [1, 2, 3].map((t) => `reading,site=home,device=a t=${t} ${START_MS - DAY_MS + t}000000\n`).join(''),
  );
  await shop.cli('store import', file);
  await shop.cli('hub connect --history', (await hub.json('hub invite shop')).token);
  const holds = async (node: TestNode, count: number) =>
    expect(await rows(node, `SELECT t FROM reading WHERE site = 'shop'`)).toHaveLength(count);
  await eventually(() => holds(hub, 3));

  hub.disk.fill(100 * 2 ** 20);
  await shop.cli('data delete --device a --value 2 --yes');
  await eventually(async () => expect(await hub.cli('status').catch(String)).toContain('A deletion by shop waits'));
  await holds(hub, 3);
  hub.disk.repair();
  await eventually(() => holds(hub, 2));
  const [{ id }] = (await hub.json('hub deletions')).deletions;
  expect(await hub.cli('hub deletions shop')).toMatch(/shop .* delete a +1 /);
  const backup = join(shop.dataDir, 'hub.backup');
  await hub.cli(sweep('backup --snapshot', 'backup'), backup);

  await expect(hub.cli('hub undo --site shop')).rejects.toThrow('--since');
  expect(await hub.cli('hub undo', id)).toContain('1 of 1');
  // `hub backfill` waits until the histories are compared and the hub's surplus readings pruned. It fails if a difference is reported.
  await shop.cli('hub backfill');
  await holds(hub, 3);
  expect((await hub.cli('audit list')).match(/hub\.(deletion|undo)/g)?.sort()).toEqual(['hub.deletion', 'hub.undo']);

  await Promise.all([hub.interrupt(), shop.interrupt()]);
  await restored.cli('restore --keep-sites', backup);
  await restored.up();
  await holds(restored, 2);
  await restored.cli('hub undo --site shop --since 1d');
  await holds(restored, 3);
});
