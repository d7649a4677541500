import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ALL_TIME } from '../../../../core/history/index.ts';
import { engineStore } from '../../../../server/backup/bring-back/point-store.ts';
import { type BringBackOptions, bringBack } from '../../../../server/backup/bring-back/search.ts';
import { exportDatabase } from '../../../../store/engine/index.ts';
import { chunkFiles, spoilFirstChunk } from '../../../store/damage-support.ts';
import { openHere } from '../../../store/engine/engine-support.ts';
import { DAY_MS, MemoryTarget, openSite } from '../snapshots/support.ts';

const ROWS = 5_000;
const keyOf = (device = 'a'): string => `reading,device=${device},site=home`;
const EVERYTHING = { ...ALL_TIME, database: 'db', devices: ['*'] };

/** A store with a reading each second, and a snapshot of it. */
async function backedUp() {
  const [site, target] = [await openSite(), new MemoryTarget()];
  const { clock, dataDir } = site;
  const nsOf = (row: number): bigint => BigInt(clock.wallMs() - 10 * DAY_MS + row * 1_000) * 1_000_000n;
  const add = (
    from: number,
    rows: number,
    fields = (n: number) => `v=${(n * n) % 997},n=${n}i,s="x ${n % 3}"`,
    key = keyOf(),
  ) => site.write(Array.from({ length: rows }, (_, at) => `${key} ${fields(from + at)} ${nsOf(from + at)}`).join('\n'));
  await add(0, ROWS);
  await site.backUp(target);
  return {
    ...site,
    target,
    add,
    nsOf,
    remove: (from: number, to: number) =>
      site.engine.deleteRange('db', 'reading', [{ key: keyOf() }], nsOf(from), nsOf(to)),
    lines: async (engine = site.engine) =>
      (await Array.fromAsync(exportDatabase(engine.database('db')!))).join('').match(/^reading.*/gm) ?? [],
    async damage(file = 0): Promise<number> {
      const rows = spoilFirstChunk(chunkFiles(dataDir)[file] as string);
      return site.engine.check().then(() => rows);
    },
    async run(options: Partial<BringBackOptions> = {}, engine = site.engine) {
      const repository = await target.load();
      const holes = engine.damage.losses().flatMap((loss) => loss.holes?.() ?? []);
      const found = await bringBack({
        repository,
        snapshots: repository.snapshots,
        site: 'home',
        folder: mkdtempSync(join(dataDir, '..', 'work')),
        open: (folder) => openHere(folder, { clock }),
        live: engineStore(engine),
        wanted: holes.map((hole) => ({ ...hole, store: 'store' })),
        edits: [],
        nowMs: clock.wallMs(),
        ...options,
      });
      const readings = [...found.devices.values()].reduce((sum, one) => sum + one.readings, 0);
      return { readings, isWhole: found.filled.size === holes.length };
    },
  };
}

it('finishes an interrupted run, keeps a correction, and skips what a statement deleted', async () => {
  const site = await backedUp();
  await site.remove(10, 19);
  await site.add(30, 1, () => 'v=-1');
  const [before, lost] = [await site.lines(), await site.damage()];
  expect(await site.run({ confirm: async () => false })).toEqual({ readings: lost - 10, isWhole: true });
  const live = engineStore(site.engine);
  const write: typeof live.write = (place, points) =>
    live.write(place, points.slice(0, 5)).then(() => Promise.reject(new Error('killed')));
  await expect(site.run({ live: { ...live, write } })).rejects.toThrow('killed');
  expect(await site.run()).toEqual({ readings: lost - 15, isWhole: true });
  expect(await site.lines()).toEqual(before);
});

it('fills a chunk that was merged after the snapshot', async () => {
  const site = await backedUp();
  await site.add(ROWS, 10);
  await site.backUp(site.target);
  await site.engine.compact();
  const [before, lost] = [await site.lines(), await site.damage()];
  expect(await site.run()).toEqual({ readings: lost, isWhole: true });
  expect(await site.lines()).toEqual(before);
});

it('does not call a loss whole that has readings from after the snapshot', async () => {
  const site = await backedUp();
  await site.add(0.5, 1, () => 'v=1');
  await site.engine.compact();
  const lost = await site.damage();
  expect(await site.run()).toEqual({ readings: lost - 1, isWhole: false });
});

it.each([false, true])('keeps the warning for lost corrections (in a snapshot: %s)', async (isSaved) => {
  const site = await backedUp();
  await site.add(0, 300, (n) => `v=${Math.sqrt(n)}`);
  await site.backUp(isSaved ? site.target : new MemoryTarget());
  await site.damage(1);
  expect(await site.run()).toEqual({ readings: 0, isWhole: false });
});

it('does not guess which readings a statement deleted before the damaged file was written', async () => {
  const site = await backedUp();
  await site.remove(10, 19);
  await site.engine.compact();
  await site.damage();
  expect(await site.run()).toEqual({ readings: 0, isWhole: false });
});

it('fills a file of which nothing is known', async () => {
  const site = await backedUp();
  const before = await site.lines();
  await site.engine.close();
  truncateSync(chunkFiles(site.dataDir)[0] as string, 100);
  rmSync(join(site.dataDir, 'indexes'), { recursive: true });
  const engine = await openHere(site.dataDir, { clock: site.clock });
  expect(engine.damage.losses()).toMatchObject([{ extents: undefined }]);
  expect(await site.run({}, engine)).toEqual({ readings: ROWS, isWhole: true });
  expect(await site.lines(engine).finally(() => engine.close())).toEqual(before);
});

it('counts a reading once, prefers the newest snapshot, and skips a damaged one', async () => {
  const site = await backedUp();
  await site.add(30, 1, () => 'v=-1');
  await site.backUp(site.target);
  const before = await site.lines();
  await site.remove(0, ROWS);
  site.target.damage((await site.backUp(site.target)).manifest.stores[0]!.catalogue.hash);
  const warnings: string[] = [];
  expect((await site.run({ wanted: EVERYTHING, warn: (text) => warnings.push(text) })).readings).toBe(ROWS);
  expect(warnings).toEqual([expect.stringContaining('snapshot 3')]);
  expect(await site.lines()).toEqual(before);
});

it('keeps both readings of merged devices that have the same timestamp', async () => {
  const site = await backedUp();
  await site.add(0, 1, () => 'v=-1', keyOf('old'));
  await site.backUp(site.target);
  await site.engine.dropMeasurement('db', 'reading');
  const options = { wanted: EVERYTHING, edits: [{ id: '1', kind: 'merge', atMs: 0, from: 'old', to: 'a' } as const] };
  expect((await site.run(options)).readings).toBe(ROWS + 1);
  expect((await site.lines())[1]).toBe(`${keyOf()} v=-1 ${site.nsOf(0) + 1n}`);
  expect((await site.run(options)).readings).toBe(0);
});

it('brings back only the rollups of readings that have expired', async () => {
  const site = await backedUp();
  await site.engine.createPolicy('db', '1h', {});
  const line = `${keyOf()} v_count=3i ${site.nsOf(0)}`;
  await site.engine.write({ database: 'db', policy: '1h', body: Buffer.from(line), stampUnitNs: 1n });
  await site.backUp(site.target);
  await site.remove(0, ROWS);
  await site.engine.alterPolicy('db', 'autogen', { durationNs: BigInt(DAY_MS) * 1_000_000n });
  expect((await site.run({ wanted: EVERYTHING })).readings).toBe(0);
  expect(await site.lines()).toEqual([line]);
});

it('recognizes readings that release 0.5.0 moved to their true time, and brings back only the lost ones', async () => {
  const site = await backedUp();
  const key = keyOf('door');
  const write = (from: number, rows: number, shift = 0) =>
    site.write(
      Array.from({ length: rows }, (_, at) => from + at)
        .map((row) => `${key} open=0,tq="none" ${site.nsOf(row + shift) + BigInt(row)}`)
        .join('\n'),
    );
  const remove = (from: number, to: number) =>
    site.engine.deleteRange('db', 'reading', [{ key }], site.nsOf(from), site.nsOf(to));
  await write(0, 3_000);
  await site.backUp(site.target);
  await remove(100, 3_000);
  await write(100, 2_500, 7_200);
  await write(2_600, 400, -86_400);
  await site.backUp(site.target);
  const before = await site.lines();
  const snapshots = (await site.target.load()).snapshots;
  await remove(50, 100);
  expect((await site.run({ wanted: EVERYTHING, snapshots: snapshots.slice(1) })).readings).toBe(50);
  expect(await site.lines()).toEqual(before);
  await remove(-86_400, 86_400);
  expect((await site.run({ wanted: EVERYTHING, snapshots })).readings).toBe(3_000);
  expect(await site.lines()).toEqual(before);
});

it.each([
  [20, 10, 'are not added again'],
  [2, 30, 'are duplicates if'],
])('says what it does about %d readings whose clock correction a restore has undone', async (kept, added, warning) => {
  const site = await backedUp();
  const key = keyOf('door');
  const write = (rows: number, shift: number) =>
    site.write(
      Array.from({ length: rows }, (_, row) => `${key} open=0,tq="none" ${site.nsOf(row + shift) + BigInt(row)}`).join(
        '\n',
      ),
    );
  await write(30, 7_200);
  await site.backUp(site.target);
  await site.engine.deleteRange('db', 'reading', [{ key }], site.nsOf(0), site.nsOf(86_400));
  await write(kept, 0);
  const wanted = { ...EVERYTHING, devices: ['door'] };
  const warnings: string[] = [];
  expect((await site.run({ wanted, warn: (text) => warnings.push(text) })).readings).toBe(added);
  expect(warnings).toEqual([expect.stringContaining(warning)]);
});
