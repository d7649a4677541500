import { expect, test } from 'vitest';
import { Bench, TICK_MS } from './bench.ts';

test.each(['before', 'after'])(
  'a successor whose process exits %s it is asked to take over causes no long delay',
  (when) => {
    const bench = new Bench([1, 2, 3]);
    bench.elect(1);
    bench.tick(10);
    if (when === 'before') bench.members.delete(2);
    bench.isLost = ({ type }) => type === 'MsgTimeoutNow';
    bench.step(1, { type: 'transfer', to: 2 });
    bench.settle();
    bench.members.delete(2);
    bench.step(1, { type: 'dead', peer: 2 });
    bench.step(3, { type: 'dead', peer: 2 });
    bench.propose(1, 'r', 'text');
    const sinceMs = bench.nowMs;
    while (bench.member(1).answerTo('r') === undefined) bench.tick();
    expect(bench.nowMs - sinceMs).toBeLessThanOrEqual(12 * TICK_MS);
  },
);
