import { expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { PowerCutFs } from '../../../../support/power-cut-fs.ts';
import { entryAt, openOn, snapshotAt } from './script.ts';

test("a leader's snapshot just renamed into place by a killed process survives a power cut", async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] });
  await storage.persist({
    snapshot: undefined,
    hardState: { term: 1, vote: 0, commit: 1 },
    entries: [entryAt(2, 1)],
  });
  const syncDirectory = fs.syncDirectory.bind(fs);
  const killed = new Promise<void>((kill) => {
    fs.syncDirectory = (directory) => {
      if (fs.journal.at(-1)?.kind !== 'rename') return syncDirectory(directory);
      kill();
      return new Promise(() => {});
    };
  });
  const hardState = { term: 3, vote: 0, commit: 9 };
  void storage.persist({ snapshot: snapshotAt(9, 3), hardState, entries: [] });
  await killed;
  fs.syncDirectory = syncDirectory;
  fs.lock = async () => async () => {};

  const second = await openOn(fs);
  expect(second.recovered.snapshot?.metadata.index).toBe(9);
  await second.persist({ snapshot: undefined, hardState, entries: [entryAt(10, 3)] });
  const disk = fs.cutAfter(fs.journal.length, 'lost', seededRandom(1));
  const found = await openOn(disk).then(({ recovered }) => recovered.entries.map(({ index }) => index), codeOf);
  expect(found).toEqual([10]);
});
