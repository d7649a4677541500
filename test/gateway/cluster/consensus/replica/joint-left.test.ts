import { expect, test } from 'vitest';
import { Bench, NOTHING } from './bench.ts';

test('a joint configuration that took effect during a leadership transfer is left without further writes', () => {
  const bench = new Bench([1, 2, 3]);
  bench.elect(1);
  bench.start(4, NOTHING);
  bench.start(5, NOTHING);
  const add = (id: number) => ({ change: 'add', name: `g${id}`, address: `host-${id}:1`, role: 'voter' }) as const;
  bench.changeMembers(1, 'both', [add(4), add(5)]);
  bench.isLost = ({ type }) => type === 'MsgTimeoutNow';
  bench.step(1, { type: 'transfer', to: 2 });
  bench.settle();
  bench.tick(1_000);
  bench.changeMembers(1, 'next', [{ change: 'remove', name: 'g5' }]);
  bench.tick(10);
  expect(bench.member(1).answerTo('next')).toBeDefined();
});
