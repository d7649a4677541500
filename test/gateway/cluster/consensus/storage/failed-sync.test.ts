import { expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import type { PersistBatch } from '../../../../../gateway/cluster/consensus/replica/index.ts';
import type { RaftStorage } from '../../../../../gateway/cluster/consensus/storage/index.ts';
import { PowerCutFs } from '../../../../support/power-cut-fs.ts';
import { entryAt, openOn, snapshotAt } from './script.ts';

const entryBatch = (index: number): PersistBatch => ({
  snapshot: undefined,
  hardState: { term: 1, vote: 2, commit: 1 },
  entries: [entryAt(index, 1)],
});

async function begin(fs: PowerCutFs): Promise<RaftStorage> {
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] });
  await storage.persist(entryBatch(2));
  return storage;
}

const indexesOn = (fs: PowerCutFs): Promise<unknown> =>
  openOn(fs).then(({ recovered }) => recovered.entries.map(({ index }) => index), codeOf);

const powerCut = (fs: PowerCutFs): PowerCutFs => fs.cutAfter(fs.journal.length, 'lost', seededRandom(1));

test('unsynced data read back after a failed sync survives a later power cut', async () => {
  const fs = new PowerCutFs();
  const storage = await begin(fs);
  fs.failing.syncs = 1;
  fs.failing.truncates = 1;
  expect(await storage.persist(entryBatch(3)).catch(codeOf)).toBe('DISK_FAILED');
  await storage.close();

  const second = await openOn(fs);
  const found = second.recovered.entries.map(({ index }) => index);
  expect(await indexesOn(powerCut(fs))).toEqual(found);
  const next = (found.at(-1) as number) + 1;
  await second.persist(entryBatch(next));
  expect(await indexesOn(powerCut(fs))).toEqual([...found, next]);
});

test('unsynced data from a killed process is not relied on while the disk refuses it', async () => {
  const fs = new PowerCutFs();
  const storage = await begin(fs);
  const steps = fs.journal.length;
  fs.gate = new Promise(() => {});
  void storage.persist(entryBatch(3));
  while (fs.journal.length === steps) await new Promise(setImmediate);
  // The process is killed between write and sync, and restarts.
  fs.gate = Promise.resolve();
  fs.lock = async () => async () => {};
  fs.failing.syncs = 1;
  expect(await indexesOn(fs)).toBe('DISK_FAILED');
  expect(await indexesOn(fs)).toEqual([2, 3]);
  expect(await indexesOn(powerCut(fs))).toEqual([2, 3]);
});
