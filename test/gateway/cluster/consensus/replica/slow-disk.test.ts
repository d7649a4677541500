import { expect, test } from 'vitest';
import { TimedGroup, type TimedGroupOptions } from './timed-group.ts';

const SEEDS = ['a', 'b', 'c'];

/** Time until a leader is elected, in ms. */
function untilLeader(options: TimedGroupOptions): number {
  const group = new TimedGroup(options);
  while (group.leader === undefined && group.clock.monotonicMs() < 60_000) group.clock.advance(1);
  return group.clock.monotonicMs();
}

test.each([1, 150, 400, 1_000])(
  'members whose disks take %i ms for each sync elect a leader at the first try',
  (syncMs) => {
    for (const alive of [
      [1, 2, 3],
      [2, 3],
    ]) {
      for (const seed of SEEDS) expect(untilLeader({ syncMs, alive, seed })).toBeLessThan(310 + 2 * syncMs);
    }
  },
);

test.each([300, 1_000])('one with a fast disk is elected by others whose disks take %i ms for each sync', (slowMs) => {
  const syncMs = { 1: 1, 2: slowMs, 3: slowMs };
  for (const alive of [
    [1, 2, 3],
    [1, 2],
  ]) {
    for (const seed of SEEDS) expect(untilLeader({ syncMs, alive, seed })).toBeLessThan(500 + 4 * slowMs);
  }
});
