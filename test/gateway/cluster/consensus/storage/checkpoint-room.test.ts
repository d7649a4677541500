import { expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { PowerCutFs } from '../../../../support/power-cut-fs.ts';
import { entryAt, openOn, snapshotAt } from './script.ts';

test('a checkpoint that runs out of space leaves the remaining space to the log', async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  const hardState = { term: 1, vote: 0, commit: 1 };
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState, entries: [] });
  await storage.persist({ snapshot: undefined, hardState, entries: [entryAt(2, 1)] });
  fs.bytesMax = fs.usedBytes + 1_000_000;
  const checkpoint = { ...snapshotAt(2, 1), data: Buffer.alloc(2_000_000) };
  expect(await storage.checkpoint(checkpoint).catch(codeOf)).toBe('DISK_FULL');
  const entries = [entryAt(3, 1, 'x'.repeat(300_000))];
  expect(await storage.persist({ snapshot: undefined, hardState, entries }).catch(codeOf)).toBeUndefined();
});

test("a leader's snapshot over the quota waits for space, like any write to a full disk", async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  const open = fs.open.bind(fs);
  fs.open = async (path, mode) => {
    if (path.endsWith('snapshot.tmp')) throw Object.assign(new Error('EDQUOT'), { code: 'EDQUOT' });
    return open(path, mode);
  };
  const batch = { snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] };
  expect(await storage.persist(batch).catch(codeOf)).toBe('DISK_FULL');
});
