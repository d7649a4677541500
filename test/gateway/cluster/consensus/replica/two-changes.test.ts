import { expect, test } from 'vitest';
import { Bench } from './bench.ts';

const add = (id: number) => ({ change: 'add', name: `g${id}`, address: `host-${id}:1`, role: 'learner' }) as const;

function group(): Bench {
  const bench = new Bench([1, 2, 3]);
  bench.elect(1);
  bench.tick(5);
  return bench;
}

test.each([1, 2])('of two concurrent membership changes at member %i, the second is refused', (asked) => {
  const bench = group();
  bench.changeMembers(asked, 'first', [add(4)]);
  bench.changeMembers(asked, 'second', [{ change: 'remove', name: 'g3' }]);
  bench.tick(20);
  expect(bench.member(asked).answerTo('first')).toBeDefined();
  expect(bench.member(asked).refusalOf('second')).toBe('MEMBER_CHANGE_REFUSED');
  for (const id of [1, 2, 3]) expect(bench.member(id).replica.status.members).toHaveLength(4);
  bench.changeMembers(asked, 'third', [{ change: 'remove', name: 'g3' }]);
  bench.tick(20);
  expect(bench.member(asked).answerTo('third')).toBeDefined();
});

test("a membership change is refused while the leader's slow disk is writing the previous one", () => {
  const bench = group();
  bench.member(1).isDiskStuck = true;
  bench.changeMembers(2, 'first', [add(4)]);
  bench.tick(3);
  expect(bench.member(2).answerTo('first')).toBeDefined();
  bench.changeMembers(2, 'second', [add(5)]);
  bench.tick(3);
  bench.unstick(bench.member(1));
  bench.tick(5);
  expect(bench.member(2).refusalOf('second')).toBe('MEMBER_CHANGE_REFUSED');
});

test.each([true, false])('a membership change during a leadership transfer is applied (lost: %s)', (isLost) => {
  const bench = group();
  bench.isLost = ({ type }) => type === 'MsgTimeoutNow';
  bench.step(1, { type: 'transfer', to: 2 });
  bench.changeMembers(3, 'change', [add(4)]);
  bench.settle();
  bench.isLost = () => false;
  if (!isLost) bench.step(2, { type: 'message', message: timeoutNow(bench) });
  bench.tick(200);
  expect(bench.leader.replica.id).toBe(isLost ? 1 : 2);
  expect(bench.member(3).answerTo('change')).toBeDefined();
});

function timeoutNow(bench: Bench) {
  const { term } = bench.member(1).replica;
  const nothing = { logTerm: 0, index: 0, entries: [], commit: 0, vote: 0, reject: false, rejectHint: 0 };
  return { type: 'MsgTimeoutNow' as const, from: 1, to: 2, term, ...nothing };
}
