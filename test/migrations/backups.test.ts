import { Readable } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { settingIn } from '../../gateway/jobs/backups/setting.ts';
import { migratedEntries } from '../../migrations/kv.ts';
import { archiveOf, migratedRecords } from '../../server/backup/archive.ts';
import { manifestSchema, refsOf } from '../../server/backup/snapshots/manifest.ts';
import { MemoryTarget, openSite } from '../server/backup/snapshots/support.ts';
import { contentsOf } from '../store/engine/engine-support.ts';

const place = { id: 'a', folder: '/mnt/usb', gateway: 'g1', host: 'pi', timeZone: 'UTC', isMounted: true };
const last = { atMs: 0, durationMs: 1, file: 'old.backup', bytes: 7 };
const schedule = { ...place, schedule: 'daily', keep: 7, dueMs: 1_000, failures: 0, last };
const entriesOf = (backups: object, snapshots: object) => [
  { key: 'lattice/backups/snapshots', value: JSON.stringify(snapshots) },
  { key: 'lattice/backups', value: JSON.stringify(backups) },
];
const OLD = entriesOf(schedule, { needsSheet: true });
const MIGRATED = {
  ...schedule,
  last: { ...last, isOffDisk: true },
  snapshots: { needsSheet: true, sheetDueMs: 86_401_000 },
};

it("completes 0.4.0's last run and 0.5.0's request for a recovery sheet, once", () => {
  const migrated = migratedEntries(OLD);
  expect(settingIn(migrated)).toEqual(MIGRATED);
  expect(migratedEntries(migrated)).toEqual(migrated);
});

it("leaves today's and damaged records unchanged", () => {
  const today = entriesOf({ ...schedule, last: { ...last, isOffDisk: false } }, { needsSheet: true, sheetDueMs: 0 });
  for (const entries of [today, today.map(({ key, value }) => ({ key, value: value.slice(0, -2) }))])
    expect(migratedEntries(entries)).toEqual(entries);
});

it.each([[[]], [[{ type: 'database' }]]])(
  "migrates a backup's KV records before the store's records %j",
  async (store) => {
    const stored = [...OLD.map((entry) => ({ type: 'key', ...entry })), ...store];
    const records = await Readable.from(migratedRecords(Readable.from(stored))).toArray();
    expect(settingIn(records.slice(0, 2))).toEqual(MIGRATED);
    expect(records.slice(2)).toEqual(store);
  },
);

it('writes backup files of a version that 0.7.0 refuses', async () => {
  const bytes = Buffer.concat(await Array.fromAsync(archiveOf(Readable.from([]))));
  expect(gunzipSync(bytes).toString()).toMatch(/^\{"format":"lattice-backup","version":3\}\n/);
});

it('adds snapshots of version 3 to a folder of version 1, and reuses its objects', async () => {
  const [site, target] = [await openSite(), new MemoryTarget()];
  await site.write('m v=1 1');
  const { manifest } = await site.backUp(target);
  const repository = await target.load();
  const old = manifestSchema.parse({ ...manifest, version: 1 });
  await repository.commit(old);
  await repository.prune(repository.snapshots.filter((one) => one !== old));
  const before = contentsOf(site.engine);
  await site.write('m v=2 2');
  const next = await site.backUp(target);
  expect((await target.load()).snapshots.map(({ version }) => version)).toEqual([3, 1]);
  expect(refsOf(next.manifest)).toContainEqual(old.stores[0]?.files[0]?.pieces[0]);
  expect(contentsOf((await target.restore(1)).engine)).toEqual(before);
  expect(contentsOf((await target.restore(2)).engine)).toEqual(contentsOf(site.engine));
});
