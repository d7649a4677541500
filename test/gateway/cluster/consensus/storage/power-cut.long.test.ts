import assert from 'node:assert/strict';
import { describe, expect, test } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { PowerCutFs } from '../../../../support/power-cut-fs.ts';
import { firstOf, sweep } from '../../../../support/tier.ts';
import { type Confirmed, entryAt, lostOf, nothingConfirmed, openOn, ScriptedMember, snapshotAt } from './script.ts';

const SEEDS = Number(process.env['TEST_SEEDS'] ?? sweep(3, 12));
const ROUNDS = 24;

describe('a power cut', () => {
  test.each(firstOf(Array.from({ length: SEEDS }, (_, nth) => `${process.env['TEST_SEED'] ?? 'raft storage'} ${nth}`)))(
    'at any step leaves what was confirmed: seed %s',
    async (seed) => {
      const random = seededRandom(seed);
      const fs = new PowerCutFs();
      const storage = await openOn(fs);
      const member = new ScriptedMember(storage, random.fork('member'));
      const history: { step: number; confirmed: Confirmed }[] = [{ step: 0, confirmed: nothingConfirmed() }];
      await member.begin();
      for (let round = 0; round < ROUNDS; round++) {
        history.push({ step: fs.journal.length, confirmed: member.confirmed });
        await member.round();
      }
      history.push({ step: fs.journal.length, confirmed: member.confirmed });
      await storage.close();
      for (let step = 0; step <= fs.journal.length; step++) {
        const { confirmed } = history.findLast((point) => point.step <= step)!;
        for (const unsynced of ['lost', 'kept', 'some'] as const) {
          const about = `seed ${seed}, power cut after step ${step} (${fs.journal[step - 1]?.kind}), unsynced ${unsynced}`;
          const again = await openOn(fs.cutAfter(step, unsynced, random)).catch((cause) => {
            throw new Error(about, { cause });
          });
          const lost = lostOf(confirmed, again.recovered);
          assert(lost.length === 0, `${about}: lost ${lost}`);
          assert.equal(again.isNew && confirmed.hardState.term > 0, false, about);
          await again.close();
        }
      }
    },
  );

  test('between the first snapshot and its record leaves a member that can restart', async () => {
    const fs = new PowerCutFs();
    const storage = await openOn(fs);
    const opened = fs.journal.length;
    await storage.persist({ snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] });
    const seen = new Set<boolean>();
    for (let step = opened; step <= fs.journal.length; step++) {
      const again = await openOn(fs.cutAfter(step, 'lost', seededRandom(step)));
      expect(again.isNew).toBe(again.recovered.snapshot === undefined);
      seen.add(again.isNew);
      await again.persist({
        snapshot: undefined,
        hardState: { term: 3, vote: 2, commit: 1 },
        entries: [entryAt(2, 3)],
      });
      await again.close();
    }
    expect(seen).toEqual(new Set([true, false]));
  });
});

test('a checkpoint beside a vote does not undo it', async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] });
  await storage.persist({ snapshot: undefined, hardState: { term: 2, vote: 1, commit: 2 }, entries: [entryAt(2, 2)] });
  const gate = Promise.withResolvers<void>();
  fs.gate = gate.promise;
  const voted = storage.persist({ snapshot: undefined, hardState: { term: 7, vote: 3, commit: 2 }, entries: [] });
  const checkpointed = storage.checkpoint(snapshotAt(2, 2));
  gate.resolve();
  await Promise.all([voted, checkpointed]);
  await storage.close();
  const again = await openOn(fs.clone());
  expect(again.recovered.hardState).toMatchObject({ term: 7, vote: 3 });
});

test('a batch refused by a full disk is written once there is space, and not acknowledged before', async () => {
  const fs = new PowerCutFs();
  const storage = await openOn(fs);
  await storage.persist({ snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] });
  fs.bytesMax = 0;
  const batch = { snapshot: undefined, hardState: { term: 2, vote: 1, commit: 2 }, entries: [entryAt(2, 2)] };
  expect(await storage.persist(batch).catch(codeOf)).toBe('DISK_FULL');
  expect((await openOn(fs.clone())).recovered).toMatchObject({ hardState: { term: 1, commit: 1 }, entries: [] });
  fs.bytesMax = Number.POSITIVE_INFINITY;
  await storage.persist(batch);
  await storage.close();
  const { recovered } = await openOn(fs.clone());
  expect(recovered.hardState).toEqual(batch.hardState);
  expect(recovered.entries.map(({ index, term }) => ({ index, term }))).toEqual([{ index: 2, term: 2 }]);
});

describe('entries of many MiB go as several records, and none claims more or less than is there', () => {
  const large = 'x'.repeat(700_000);
  const inTerm = (term: number, ...indexes: number[]) => indexes.map((index) => entryAt(index, term, large));

  test.each(
    firstOf([
      ['in one go', inTerm(2, 2, 3, 4, 5), 5, { '2/2': 2, '3/2': 3, '4/2': 4, '5/2': 5 }],
      // The term 2 entries after index 2 were never committed.
      [
        'with some that take the place of others',
        [...inTerm(2, 2, 3, 4), ...inTerm(3, 3, 4)],
        4,
        { '2/2': 2, '3/2': 2, '4/2': 2, '3/3': 3, '4/3': 4 },
      ],
    ]),
  )('%s', async (_, entries, commit, commitAt) => {
    const fs = new PowerCutFs();
    const storage = await openOn(fs);
    await storage.persist({ snapshot: snapshotAt(1, 1), hardState: { term: 1, vote: 0, commit: 1 }, entries: [] });
    const before = fs.journal.length;
    await storage.persist({ snapshot: undefined, hardState: { term: 3, vote: 1, commit }, entries });
    const seen = new Map<string, number>();
    for (let step = before; step <= fs.journal.length; step++) {
      const { recovered } = await openOn(fs.cutAfter(step, 'lost', seededRandom(step)));
      const last = recovered.entries.at(-1);
      if (last === undefined) continue;
      expect(recovered.hardState).toMatchObject({ term: 3, vote: 1 });
      seen.set(`${last.index}/${last.term}`, recovered.hardState.commit);
    }
    expect(Object.fromEntries(seen)).toEqual(commitAt);
  });
});
