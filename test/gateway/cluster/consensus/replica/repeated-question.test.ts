import { expect, test } from 'vitest';
import type { Message } from '../../../../../gateway/cluster/consensus/raft/index.ts';
import { Bench } from './bench.ts';

test('a response to an earlier heartbeat confirms no read, even if its request is repeated', () => {
  const bench = new Bench([1, 2, 3, 4, 5]);
  bench.elect(1);
  bench.tick(5);
  const late: Message[] = [];
  let question: Message | undefined;
  bench.isLost = (message) => {
    const { type, from } = message;
    if (type === 'MsgReadIndex') question = message;
    if (type === 'MsgHeartbeatResp' && from >= 4 && message.context !== undefined) late.push(message);
    return late.includes(message) || type === 'MsgReadIndexResp';
  };
  bench.read(2, 'first', 'linearizable', 5_000);
  bench.settle();
  expect(late).toHaveLength(2);
  // The leader is now isolated, so another member may have taken over.
  bench.isLost = () => true;
  bench.read(1, 'stale', 'linearizable', 5_000);
  for (const message of [question!, ...late]) bench.step(1, { type: 'message', message });
  expect(bench.member(1).answerTo('stale')).toBeUndefined();
});
