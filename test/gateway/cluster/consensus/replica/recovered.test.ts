import { expect, test } from 'vitest';
import { Bench } from './bench.ts';

test('a member recovers though uncommitted entries on its disk were replaced by fewer', () => {
  const bench = new Bench([1, 2, 3]);
  bench.elect(1);
  bench.tick(5);
  bench.isLost = ({ type }) => type === 'MsgApp';
  for (const id of ['a', 'b', 'c']) bench.propose(1, id, id, 10);
  bench.settle();
  const { found } = bench.member(1).disk;
  bench.members.delete(1);
  bench.isLost = () => false;
  bench.tick(50);
  const { replica } = bench.start(1, found);
  expect(replica.hasRecovered).toBe(false);
  bench.tick(1_000);
  expect(replica.status.applied).toBe(bench.leader.replica.status.applied);
  expect(replica.hasRecovered).toBe(true);
});
