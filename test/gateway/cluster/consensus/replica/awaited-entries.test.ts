import { expect, test } from 'vitest';
import { Bench } from './bench.ts';

test('entries that a member is to be sent next are kept, also when it has not answered since the quorum was checked', () => {
  const bench = new Bench([1, 2, 3], { checkpointEntries: 20, trailingEntries: 0 });
  bench.elect(1);
  bench.tick(10);
  let snapshots = 0;
  bench.isLost = ({ type, to }) => type === 'MsgApp' && to === 3;
  bench.step(1, { type: 'unreachable', peer: 3 });
  for (let nth = 0; nth < 30; nth++) bench.propose(1, `r${nth}`, `${nth}`);
  bench.tick(10);
  // The leader checks its quorum every ten ticks, while the next responses are still in flight.
  for (let nth = 0; nth < 10; nth++) bench.step(1, { type: 'tick' });
  bench.confirmCheckpoints(bench.member(1));
  bench.isLost = ({ type }) => {
    snapshots += Number(type === 'MsgSnap');
    return false;
  };
  bench.tick(10);
  expect(bench.member(3).machine.texts).toHaveLength(30);
  expect(snapshots).toBe(0);
});
