import { expect, test } from 'vitest';
import type { Message } from '../../../../../gateway/cluster/consensus/raft/index.ts';
import { Bench, TICK_MS } from './bench.ts';

test('a read is answered though the round trip to the leader exceeds the request timeout', () => {
  const bench = new Bench([1, 2, 3]);
  bench.elect(1);
  const underWay: { message: Message; atMs: number }[] = [];
  bench.isLost = (message) => {
    if (message.type === 'MsgReadIndexResp') underWay.push({ message, atMs: bench.nowMs + 25 * TICK_MS });
    return message.type === 'MsgReadIndexResp';
  };
  bench.read(2, 'r', 'linearizable', 5_000);
  for (let nth = 0; nth < 200; nth++) {
    bench.tick();
    while (underWay[0] !== undefined && underWay[0].atMs <= bench.nowMs) {
      bench.step(2, { type: 'message', message: underWay.shift()!.message });
    }
  }
  expect(bench.member(2).answerTo('r')).toBeDefined();
});
