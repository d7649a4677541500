import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { StoreRemote } from '../../../cli/offline/store/remote.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { Estate, rowsOf } from '../../gateway/features/hub/lineage/estate.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';

/** Returns a queue of edits. Each backup attempt runs the next one after copying the site's state and before reading the store. */
function editsDuringBackup() {
  const edits: (() => Promise<unknown>)[] = [];
  const { open } = StoreRemote.prototype;
  const spy = vi.spyOn(StoreRemote.prototype, 'open').mockImplementation(async function (this: StoreRemote, ...args) {
    if (['POST /store/snapshot', 'GET /store/export'].includes(`${args[0]} ${args[1]}`)) await edits.shift()?.();
    return open.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
  return edits;
}

async function start() {
  const [node, edits] = [await TestNode.start(), editsDuringBackup()];
  onTestFinished(() => node.destroy());
  const publish = async (total: number) => {
    await node.cli(`pub mesh/v1/home/probe/state {"v":${total}}`);
    return eventually(async () => {
      const series = await queryStore(node.endpoints, 'SELECT "v" FROM "reading" GROUP BY "device"');
      expect(series.flatMap(({ values }) => values)).toHaveLength(total);
      return series.map(({ tags }) => tags?.['device']);
    });
  };
  await publish(1);
  return { node, edits, publish, path: join(await scratchFolder(), 'backup') };
}

it.for(['backup', 'backup --snapshot'])('restores all of a rename that ran during `%s`', async (command) => {
  const { node, edits, publish, path } = await start();
  edits.push(() => node.cli('device rename probe cellar'));
  await node.cli(command, path);
  await node.interrupt();
  rmSync(node.dataDir, { recursive: true });
  await node.cli('restore', path);
  await node.up();
  expect(await publish(2)).toEqual(['cellar']);
});

it("lets a restored hub undo a site's deletion that arrived during its backup [full]", async () => {
  const estate = await Estate.start();
  const [{ hub }, shop] = [estate, await estate.invite(await estate.install(), 'shop')];
  const holds = (count: number) => eventually(async () => expect(await rowsOf(hub, 'shop')).toHaveLength(count));
  await estate.publish(shop, 'meter', 1);
  await holds(1);
  editsDuringBackup().push(async () => {
    await shop.cli('data delete --device meter --value 1 --yes');
    await holds(0);
    await estate.untilOk('shop');
  });
  await estate.restore(await estate.backUp(hub), hub, '--keep-sites');
  await estate.untilOk('shop');
  await holds(0);
  expect((await hub.json('hub deletions')).deletions).toMatchObject([{ kind: 'delete', readings: 1 }]);
  await hub.cli('hub undo --site shop --since 1d');
  await holds(1);
});

it('keeps a backup, as incomplete, if every attempt meets an edit', async () => {
  const { node, edits, path } = await start();
  for (const device of ['probe', 'probe2', 'probe22'])
    edits.push(() =>
      callGateways(node.endpoints, EDITS.rename, { params: { site: 'home', device }, body: { to: `${device}2` } }),
    );
  await expect(node.cli('backup', path)).rejects.toThrow('lacks part of a deletion, rename or merge');
  expect(await node.cli('restore --dry-run', path)).toContain('The backup is incomplete');
});
