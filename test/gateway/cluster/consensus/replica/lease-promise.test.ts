import { expect, test } from 'vitest';
import type { Message } from '../../../../../gateway/cluster/consensus/raft/index.ts';
import { Bench } from './bench.ts';

test('a member that answered a leader honours its lease, even if a late response has a higher term', () => {
  const bench = new Bench([1, 2, 3], { leaseReads: true });
  bench.tick(10);
  bench.elect(1);
  bench.propose(1, 'r1', 'old');
  bench.tick(20);

  // Leader 1 is briefly cut off, the others campaign, and member 3 reaches a higher term. Its later messages to member 2 are
  // delayed.
  const late: Message[] = [];
  const isCut = ({ from, to }: Message): boolean => from === 1 || to === 1;
  bench.isLost = (message) => {
    const isLate = message.from === 3 && message.to === 2 && message.type !== 'MsgPreVote';
    if (isLate) late.push(message);
    return isLate || isCut(message);
  };
  bench.tick(10);
  bench.elect(3);
  bench.elect(2);
  expect(late.map(({ type }) => type)).toEqual(['MsgVote', 'MsgPreVoteResp']);

  // Leader 1 returns briefly and member 2 follows it again, so the leader holds a lease.
  bench.isLost = ({ from, to }) => from === 3 || to === 3;
  bench.tick(4);
  expect(bench.member(2).replica.status.lead).toBe(1);

  // Leader 1 is cut off again, the delayed messages arrive in order, and member 3 campaigns after its timeout.
  bench.isLost = isCut;
  for (const message of late) bench.step(2, { type: 'message', message });
  bench.tick(6);
  bench.elect(3);
  bench.propose(3, 'r2', 'new');
  bench.settle();
  bench.read(1, 'q1', 'lease');
  expect([bench.member(3).answerTo('r2'), bench.member(1).answerTo('q1')]).toContain(undefined);
});
