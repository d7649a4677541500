import { expect, test } from 'vitest';
import { Bench } from './bench.ts';

test('a lone leader is not idle while a membership change waits for its retry', () => {
  const bench = new Bench([1]);
  const member = bench.member(1);
  const { replica } = member;
  // The vote is persisted, but the leader's first entry is not, so the change has to wait.
  member.isDiskStuck = true;
  bench.elect(1);
  for (const batch of member.stuck.splice(0)) {
    member.disk.persist(batch);
    bench.step(1, { type: 'persisted' });
  }
  expect(replica.role).toBe('StateLeader');
  bench.changeMembers(1, 'add', [{ change: 'add', name: 'g2', address: 'host-2:1', role: 'learner' }]);
  bench.unstick(member);
  expect(member.answersTo('add')).toEqual([]);

  // Tick only while the member is busy: once it is idle, its next tick would come only after the request's timeout.
  for (let tick = 0; tick < 200 && !replica.isIdle; tick++) bench.tick();
  expect(member.answersTo('add')).toEqual([expect.objectContaining({ type: 'answer' })]);
});

test('a lone leader is idle once its requests are answered', () => {
  const bench = new Bench([1]);
  const member = bench.elect(1);
  bench.propose(1, 'r', 'text');
  expect([member.answersTo('r').length, member.replica.isIdle]).toEqual([1, true]);
});
