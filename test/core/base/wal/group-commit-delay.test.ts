import { expect, it } from 'vitest';
import { GroupCommitDelay } from '../../../../core/base/wal/group-commit-delay.ts';

it('waits for as many appends as before, for a fraction of the sync time', () => {
  const commitDelay = new GroupCommitDelay();
  expect(commitDelay.wanted(1, 0)).toBeUndefined();
  commitDelay.groupEnded({ records: 5, tookMs: 6, waiting: 3 }, 100);
  expect(commitDelay.wanted(3, 100)).toEqual({ records: 8, waitMs: 3 });
  expect(commitDelay.wanted(4, 102)).toEqual({ records: 8, waitMs: 1 });
  expect(commitDelay.wanted(8, 102)).toBeUndefined();
  expect(commitDelay.wanted(1, 103)).toBeUndefined();
});

it('does not wait on a quick disk', () => {
  const commitDelay = new GroupCommitDelay();
  commitDelay.groupEnded({ records: 8, tookMs: 0.4, waiting: 0 }, 100);
  expect(commitDelay.wanted(1, 100)).toBeUndefined();
});

it('backs off when no more appends arrive', () => {
  const commitDelay = new GroupCommitDelay();
  let waits = 0;
  for (let group = 0; group < 1_000; group++) {
    commitDelay.groupEnded({ records: 8, tookMs: 5, waiting: 1 }, group * 10);
    if (commitDelay.wanted(1, group * 10) === undefined) continue;
    waits++;
    commitDelay.came(2);
  }
  expect(waits).toBeLessThan(25);
  // Once writers do arrive during the commit delay, every group commit waits for them again.
  for (let group = 1_000; group < 1_100; group++) {
    commitDelay.groupEnded({ records: 8, tookMs: 5, waiting: 1 }, group * 10);
    if (commitDelay.wanted(1, group * 10) !== undefined) commitDelay.came(9);
  }
  commitDelay.groupEnded({ records: 8, tookMs: 5, waiting: 1 }, 20_000);
  expect(commitDelay.wanted(1, 20_000)).toBeDefined();
});
