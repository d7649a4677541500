import { expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import type { LogFs } from '../../../../../core/base/wal/index.ts';
import type { Entry, HardState } from '../../../../../gateway/cluster/consensus/raft/index.ts';
import { openRaftStorage } from '../../../../../gateway/cluster/consensus/storage/index.ts';
import { PowerCutFs, SEGMENT_PATH } from '../../../../support/power-cut-fs.ts';
import { DIRECTORY, entryAt, openOn, snapshotAt } from './script.ts';

const LARGE = 'x'.repeat(700_000);
const ids = (entries: readonly Entry[]): string[] => entries.map(({ index, term }) => `${term}/${index}`);
const inTerm = (term: number, commit: number): HardState => ({ term, vote: 0, commit });

test("writes acknowledged after a power cut between a leader's snapshot and its record survive a restart", async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: inTerm(1, 1), entries: [] });
  // Entries from an old leader that were never replicated.
  await storage.persist({
    snapshot: undefined,
    hardState: inTerm(2, 1),
    entries: [2, 3, 4, 5, 6, 7].map((index) => entryAt(index, 2)),
  });
  const before = fs.journal.length;
  await storage.persist({ snapshot: snapshotAt(5, 3), hardState: inTerm(3, 5), entries: [] });
  const renamed = fs.journal.findIndex((step, nth) => nth >= before && step.kind === 'rename');
  const synced = fs.journal.findIndex((step, nth) => nth > renamed && step.kind === 'syncDirectory');
  const disk = fs.cutAfter(synced + 1, 'lost', seededRandom(1));

  const second = await openOn(disk);
  expect(second.recovered.snapshot?.metadata.index).toBe(5);
  expect(second.recovered.entries).toEqual([]);
  await second.persist({ snapshot: undefined, hardState: inTerm(3, 5), entries: [entryAt(6, 3), entryAt(7, 3)] });
  await second.close();

  const third = await openOn(disk.clone());
  expect(ids(third.recovered.entries)).toEqual(['3/6', '3/7']);
});

test.each([
  ['of a new leader', [entryAt(2, 3, LARGE), entryAt(3, 3, LARGE), entryAt(4, 3, LARGE)]],
  [
    'in which others are replaced that nobody had agreed on',
    [entryAt(2, 2, LARGE), entryAt(3, 2), entryAt(2, 3, LARGE), entryAt(3, 3), entryAt(4, 3, LARGE)],
  ],
])('a large batch %s that a full disk refused halfway is rewritten without ever losing data', async (_, entries) => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: inTerm(1, 1), entries: [] });
  const batch = { snapshot: undefined, hardState: inTerm(3, 4), entries };
  fs.bytesMax = fs.usedBytes + 2 * LARGE.length + 50_000;
  expect(await storage.persist(batch).catch(codeOf)).toBe('DISK_FULL');
  fs.bytesMax = Number.POSITIVE_INFINITY;
  const before = fs.journal.length;
  await storage.persist(batch);
  for (let step = before; step <= fs.journal.length; step++) {
    const { recovered } = await openOn(fs.cutAfter(step, 'lost', seededRandom(step)));
    const agreed = recovered.entries.filter(({ index }) => index <= recovered.hardState.commit);
    expect(ids(agreed).filter((id) => id.startsWith('2/'))).toEqual([]);
  }
});

test('a transient block read error loses no acknowledged data', async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: inTerm(1, 1), entries: [] });
  for (const index of [2, 3, 4, 5]) {
    await storage.persist({
      snapshot: undefined,
      hardState: inTerm(2, index - 1),
      entries: [entryAt(index, 2, 'x'.repeat(3_000))],
    });
  }
  await storage.persist({ snapshot: undefined, hardState: { term: 7, vote: 3, commit: 4 }, entries: [] });
  // The process is killed and restarts.
  const bad = fs.clone();
  let badFiles: RegExp | undefined;
  const flaky: LogFs = {
    makeDirectory: () => bad.makeDirectory(),
    readDirectory: (path) => bad.readDirectory(path),
    rename: (from, to) => bad.rename(from, to),
    unlink: (path) => {
      // A recreated file gets new disk blocks.
      if (badFiles?.test(path)) badFiles = undefined;
      return bad.unlink(path);
    },
    syncDirectory: (path) => bad.syncDirectory(path),
    machineBoot: () => bad.machineBoot(),
    lock: (path) => bad.lock(path),
    open: async (path, mode) => {
      const file = await bad.open(path, mode);
      return {
        ...file,
        pread: async (buffer, offset) => {
          const isHit = badFiles?.test(path) && offset < 16_384 && offset + buffer.length > 12_288 - 1;
          if (isHit) throw Object.assign(new Error('EIO'), { code: 'EIO' });
          return file.pread(buffer, offset);
        },
      };
    },
  };
  const open = () =>
    openRaftStorage(DIRECTORY, { clock: new VirtualClock(), fs: flaky }).then(async (it) => {
      await it.close();
      return `${ids(it.recovered.entries)} ${JSON.stringify(it.recovered.hardState)}`;
    }, codeOf);
  badFiles = /\.log/;
  const first = await open();
  badFiles = undefined;
  const second = await open();
  expect(first).toBe('DISK_FAILED');
  expect(second).toContain('2/2,2/3,2/4,2/5 {"term":7,"vote":3');
  // One unreadable file is replaced from its mirror.
  badFiles = /\.log$/;
  expect(await open()).toBe(second);
});

test('a checkpoint and a batch do not share a write, of which a power cut could leave only the second half [full]', async () => {
  const large = 'x'.repeat(1_000_000);
  for (let turns = 0; turns < 40; turns++) {
    const fs = new PowerCutFs();
    const storage = await openOn(fs);
    await storage.persist({ snapshot: snapshotAt(1, 1), hardState: inTerm(1, 1), entries: [] });
    // Fill the segment, so that the next record starts a new one.
    for (const index of [2, 3, 4, 5]) {
      await storage.persist({ snapshot: undefined, hardState: inTerm(2, index), entries: [entryAt(index, 2, large)] });
    }
    const before = fs.journal.length;
    const checkpointed = storage.checkpoint(snapshotAt(5, 2));
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    const persisted = storage.persist({
      snapshot: undefined,
      hardState: inTerm(2, 5),
      entries: [entryAt(6, 2, large)],
    });
    await Promise.all([checkpointed, persisted]);
    const at = fs.journal.findIndex(
      (step, nth) => nth >= before && step.kind === 'write' && step.bytes.length > large.length,
    );
    const write = fs.journal[at];
    if (write?.kind !== 'write') continue;
    // A torn write: all but the first page reached the disk.
    const disk = fs.cutAfter(at, 'lost', seededRandom(1));
    const path = disk.pathsLike(SEGMENT_PATH).at(-1) as string;
    const torn = Buffer.alloc(write.offset + write.bytes.length);
    write.bytes.copy(torn, write.offset);
    torn.fill(0, write.offset, 4_096);
    disk.contentOf(path).copy(torn);
    disk.setContent(path, torn);
    expect(await openOn(disk).then(() => 'open', codeOf), `after ${turns} turns`).toBe('open');
  }
});
