import { readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { EncryptionKey } from '../../../../core/base/files/index.ts';
import { bytesOf, refsOf } from '../../../../server/backup/snapshots/manifest.ts';
import { SnapshotReader } from '../../../../server/backup/snapshots/reader.ts';
import { keptOf } from '../../../../server/backup/snapshots/thinning.ts';
import { contentsOf } from '../../../store/engine/engine-support.ts';
import { DAY_MS, MemoryTarget, openSite } from './support.ts';

const ONLY_ONE = { keep: 1, history: false };

async function backedUp() {
  const [site, target] = [await openSite(), new MemoryTarget()];
  await site.write('m v=1 1', 9);
  const { manifest } = await site.backUp(target);
  return { site, target, manifest, piece: manifest.stores[0]!.files[0]!.pieces[0]! };
}

it('reads only new files, and lists again when one is merged away', async () => {
  const { site, target } = await backedUp();
  const read = vi.spyOn(site.store, 'read');
  await site.write('m v=2 2');
  await site.backUp(target);
  expect(read).toHaveBeenCalledTimes(1);
  await site.write('m v=3 3');
  read.mockImplementationOnce((...args) => site.engine.compact().then(() => site.engine.snapshot.read(...args)));
  await site.backUp(target);
  expect(contentsOf((await target.restore()).engine)).toEqual(contentsOf(site.engine));
});

it("accepts a new cluster's lower fencing token", async () => {
  const restored = await (await backedUp()).target.restore();
  expect(await restored.write('m v=2 2', 1)).toMatchObject({ stored: 1 });
});

it('keeps the last complete snapshot while the store is damaged', async () => {
  const { site, target } = await backedUp();
  const [before, folder] = [contentsOf(site.engine), join(site.dataDir, 'chunks')];
  const path = join(folder, readdirSync(folder)[0]!);
  writeFileSync(path, readFileSync(path).fill(0xaa, 48, 60));
  utimesSync(path, 1, 1);
  for (const removed of [0, 1])
    expect(await site.backUp(target, ONLY_ONE)).toMatchObject({ removed, manifest: { missing: [expect.any(String)] } });
  expect((await target.restore()).engine.damage.losses()).toHaveLength(1);
  expect(contentsOf((await target.restore(1)).engine)).toEqual(before);
});

it('reports a damaged object without a source, and restores the rest on request', async () => {
  const { site, target, piece } = await backedUp();
  await site.write('m v=2 2');
  await site.backUp(target);
  await site.engine.compact();
  target.damage(piece.hash);
  expect(await site.backUp(target)).toMatchObject({ replaced: 0, warnings: [expect.stringContaining('2, 1')] });
  await expect(target.restore(2)).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' });
  const { engine } = await target.restore(2, { allowDamaged: true });
  expect(contentsOf(engine).get('m')).toEqual(new Map([[2n, { v: 2 }]]));
  expect(engine.damage.losses()).toHaveLength(1);
});

it('rereads a large repository in turn', async () => {
  const { site, target, manifest, piece } = await backedUp();
  const listing = await site.store.list();
  site.store.list = async () => listing;
  await site.backUp(target, ONLY_ONE);
  target.damage(piece.hash);
  let replaced = 0;
  for (const _ of refsOf(manifest)) replaced += (await site.backUp(target, { rereadBytesMin: 0 })).replaced;
  expect(replaced).toBe(1);
});

it('repairs a manifest from its mirror, and removes nothing while both are damaged', async () => {
  const { site, target } = await backedUp();
  target.damage('.snapshot');
  expect(await site.backUp(target)).toMatchObject({ replaced: 1, warnings: [] });
  for (const kind of ['.snapshot', '.mirror']) target.damage(kind);
  const names = [...target.files.keys()];
  await site.engine.dropDatabase('db');
  expect((await site.backUp(target, ONLY_ONE)).warnings).toHaveLength(2);
  expect([...target.files.keys()]).toEqual(expect.arrayContaining(names));
  await expect(target.restore()).rejects.toThrow('may be the newest');
});

it('lets history expire on a full target, but not the newest snapshots', async () => {
  const [site, target] = [await openSite(), new MemoryTarget()];
  for (const day of [1, 2, 3, 4]) {
    site.clock.setWallMs(day * DAY_MS);
    await site.backUp(target);
  }
  const keptOn = async (day: number) => {
    site.clock.setWallMs(day * DAY_MS);
    target.fault = { kind: 'full', after: 1 };
    await expect(site.backUp(target, { keep: 1 })).rejects.toMatchObject({ code: 'DISK_FULL' });
    return (await target.load()).snapshots.map(({ number }) => number);
  };
  expect(await keptOn(0)).toEqual([4, 3, 2, 1]);
  expect(await keptOn(8)).toEqual([4, 3, 2, 1]);
  expect(await keptOn(9)).toEqual([4, 3, 1]);
  expect(await keptOn(9_000)).toEqual([4, 1]);
});

it('leaves other sites, other keys and foreign files alone', async () => {
  const [{ target }, other] = [await backedUp(), await openSite('other')];
  const names = [...target.files.set('photo.data', Buffer.alloc(1)).keys()];
  for (const key of [new EncryptionKey(Buffer.alloc(32), 'key'), undefined])
    await other.backUp(Object.assign(target, { key }), ONLY_ONE);
  expect([...target.files.keys()]).toEqual(expect.arrayContaining(names));
  await expect(target.restore()).rejects.toThrow('several sites');
});

it('admits one run at a time, and stops a run whose lock was broken', async () => {
  const { site, target } = await backedUp();
  const isRefused = () => expect(site.backUp(target)).rejects.toMatchObject({ code: 'DATA_LOCKED' });
  const during = (work: () => Promise<unknown>) =>
    site.backUp(target, {}, [{ ...site.store, list: () => work().then(site.store.list) }]);
  target.files.set(`lock-00000000-1-1-1-${site.clock.wallMs()}-00000000`, Buffer.alloc(0));
  await isRefused();
  site.clock.advance(DAY_MS);
  await during(() => isRefused().then(() => site.clock.advance(600_000)));
  const breakLock = () => target.remove([...target.files.keys()].find((name) => name.startsWith('lock'))!);
  await expect(during(breakLock)).rejects.toMatchObject({ code: 'DATA_LOCKED' });
  expect((await target.load()).snapshots).toHaveLength(2);
});

it.each([{ id: '../../x' }, { pieces: [{ hash: '../x', bytes: 1 }] }])('refuses a manifest with %j', async (change) => {
  const { target, manifest } = await backedUp();
  Object.assign(manifest.stores[0]!.files[0]!, change);
  await (await target.load()).commit(manifest);
  await expect(target.restore()).rejects.toMatchObject({ code: 'FORMAT_UNSUPPORTED' });
});

it.each([0, 1])("unites a group's members, and prefers the values of member %i", async (best) => {
  const [target, a, b, all] = [new MemoryTarget(), await openSite(), await openSite(), await openSite()];
  const lines = [
    'm v=1 1\nm v=1 2\nm v=1 3\nm v=1 4\nm v=1,a="x" 5\nm,device=a v=1 1',
    'm v=2 1\nm v=2,b=2i 5\nm v=2 9\nn v=2 1',
  ];
  await Promise.all([a.write(lines[0]!), b.write(lines[1]!), all.write(`${lines[1 - best]}\n${lines[best]}`)]);
  const group = { placedBy: 'device', copies: 2, order: Array(64).fill([`${best}`, `${1 - best}`]) };
  const stores = [a, b].map(({ store }, at) => ({
    ...store,
    name: `${at}`,
    list: async () => ({ ...(await store.list()), group }),
  }));
  await expect(a.backUp(target, {}, stores.slice(1))).rejects.toThrow('cannot reach');
  await a.backUp(target, {}, stores);
  expect(contentsOf((await target.restore()).engine)).toEqual(contentsOf(all.engine));
});

const days = (count: number, dayOf: (at: number) => number) => Array.from({ length: count }, (_, at) => dayOf(at));

it.each([
  ['stands still', () => 0],
  ['flaps', (at: number) => (at % 2) * 20_700],
  ['runs in the far future', (at: number) => 40_000 + at],
  ['jumps ever further', (at: number) => 40_000 + 100 * at],
  ['repeats earlier days', (at: number) => 20_500 + at],
])('keeps a year of snapshots if the clock %s for a month', (_, dayOf) => {
  let all: { createdMs: number }[] = [];
  const take = (day: number): void => {
    all = [{ createdMs: day * DAY_MS }, ...all];
    const kept = keptOf(all, {});
    all = all.filter((one) => kept.includes(one));
  };
  days(700, (at) => 20_000 + at).forEach(take);
  expect(all.length).toBeLessThanOrEqual(7 + 4 + 12);
  const monthly = all.slice(-11, -3);
  expect(monthly.at(-1)!.createdMs / DAY_MS).toBeLessThan(20_700 - 240);
  [...days(30, dayOf), 20_730, 20_731].forEach(take);
  for (const one of monthly) expect(all).toContain(one);
});

it('removes the oldest snapshots that exceed its share, and skips one that cannot fit', async () => {
  const [site, target] = [await openSite(), new MemoryTarget()];
  await site.write('m v=1 1');
  await site.backUp(target);
  await site.write('m v=2 2');
  const twoBytes = bytesOf(refsOf((await site.backUp(target)).manifest));
  await site.backUp(target, { bytesMax: twoBytes });
  expect((await target.load()).snapshots.map(({ number }) => number)).not.toContain(1);
  await expect(site.backUp(target, { bytesMax: 1 })).rejects.toMatchObject({ code: 'DISK_FULL' });
  expect([...target.files.keys()]).toEqual([]);
});

const SEALING = { sealKey: new EncryptionKey(Buffer.alloc(32, 7), 'sheet'), hasSheet: true };

it('keeps an earlier snapshot whole wherever its sealing is interrupted, and finishes that later', async () => {
  const [site, before] = [await openSite('c2VjcmV0'), new MemoryTarget()];
  await site.backUp(before);
  for (let after = 0, isInterrupted = true; isInterrupted; after++) {
    const target = new MemoryTarget();
    for (const file of before.files) target.files.set(...file);
    const copies = async () => {
      const repository = await target.load();
      const first = repository.snapshots.filter(({ number }) => number === 1);
      for (const one of first) {
        const records = await Array.fromAsync(new SnapshotReader(repository, one, {}).records([SEALING.sealKey]));
        expect([repository.stateOf(one), records]).toMatchObject(['complete', [{ data: 'c2VjcmV0' }]]);
      }
      return first.map(({ isSealed }) => isSealed);
    };
    target.fault = { kind: 'kill', after };
    await site.backUp(target, SEALING).catch(() => {});
    [isInterrupted, target.fault] = [target.fault.after < 0, undefined];
    expect(await copies()).not.toEqual([]);
    for (const name of target.files.keys()) if (!name.startsWith('plain-')) target.files.delete(name);
    await site.backUp(target, SEALING);
    expect(await copies()).toEqual([true]);
  }
});
