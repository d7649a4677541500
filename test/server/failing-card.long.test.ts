import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS } from '../../core/base/time/index.ts';
import { StoreRemote } from '../../core/clients/store-client/remote.ts';
import { linesOf, READINGS, writeSealedMonths, zeroSector } from '../store/sealed-months.ts';
import { tempFolder } from '../store/servers.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';

const storeOf = ({ endpoints }: TestNode) => new StoreRemote(endpoints.store.url, endpoints.store.db, endpoints);
const run = (node: TestNode, line: string) => lattice(...line.split(' '), '--data', node.dataDir);

async function readingsAt(node: TestNode): Promise<number> {
  const query = { db: 'lattice', q: 'SELECT temperature FROM reading', own: 'true' };
  return Object(await storeOf(node).ask('GET', '/query', query)).results[0].series[0].values.length;
}

async function start(...args: string[]): Promise<TestNode> {
  const node = await TestNode.prepare();
  onTestFinished(() => node.destroy());
  // The scheduled repair would hide what the commands copy.
  node.configure({ gateway: { jobs: { repair: '0 0 29 2 *' } } });
  await node.up(...args);
  return node;
}

async function startWithHistory(whileStopped: (storeDir: string) => unknown): Promise<TestNode> {
  const node = await start();
  await node.interrupt();
  await writeSealedMonths(join(node.dataDir, 'store'), { site: node.endpoints.site });
  whileStopped(join(node.dataDir, 'store'));
  await node.up();
  return node;
}

it('retires a node with damaged hour rollups, and loses no reading [full]', async () => {
  const old = await startWithHistory((storeDir) => zeroSector(storeDir, '1h', 0.2));
  zeroSector(join(old.dataDir, 'store'), '1h', 0.6);
  const fresh = await start('--join', (await old.json('token create')).token);
  const complete = { history: 'complete' };
  await eventually(
    async () => expect((await fresh.json('node list')).nodes).toMatchObject([complete, complete]),
    120_000,
    500,
  );
  expect(await readingsAt(fresh)).toBe(READINGS);
  await run(old, 'gap ack damage');

  const late = linesOf([['late', Date.now() - 9 * DAY_MS, 1]], old.endpoints.site);
  await storeOf(old).write(late, { db: 'lattice', own: 'true' });
  const drained = await run(fresh, 'drain broker-1 --wait');
  expect(drained).toMatchObject({ code: 0, stderr: expect.stringMatching(/^Another node lacks .* Copying them.\n$/) });
  expect(await readingsAt(fresh)).toBe(READINGS + 1);

  await old.interrupt();
  await storeOf(fresh).ask('POST', '/store/compact');
  zeroSector(join(fresh.dataDir, 'store-2'), 'autogen', 0.4);
  const refused = await run(fresh, 'node remove node-1');
  expect(refused.stderr).toMatch(/node-1 did not respond.*store-2 has lost data.*only copy.*Nothing was removed/s);
  expect(refused.code).not.toBe(0);

  await old.up();
  await eventually(() => fresh.cli('store check'), 60_000, 500);
  await fresh.cli('node remove node-1 --force');
  expect(await readingsAt(fresh)).toBe(READINGS + 1);
});

it('repairs a sealed month from a restored snapshot, although nothing has noticed the damage', async () => {
  const [node, spare, drive] = [await startWithHistory(() => {}), await TestNode.prepare(), tempFolder()];
  onTestFinished(() => spare.destroy().then(drive.remove));
  await node.cli('backup --snapshot', drive.path);
  await spare.cli('restore', drive.path);
  await spare.up();
  const { store, username, password } = spare.endpoints;
  const repair = () =>
    node.json('store repair', store.url.replace('//', `//${username}:${encodeURIComponent(password)}@`));
  // This run leaves the days' hashes in the cache.
  await repair();
  zeroSector(join(node.dataDir, 'store'), 'autogen', 0.4);
  // A few of the points are the spare node's own health records.
  expect((await repair()).copied).toBeGreaterThan(20);
  expect(await readingsAt(node)).toBe(READINGS);
});
