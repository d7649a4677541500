import { expect, test } from 'vitest';
import { Bench } from './bench.ts';

const MINUTE_TICKS = 4_000;

test('a member whose disk stays full does not accumulate duplicate responses', () => {
  const bench = new Bench([1, 2, 3]);
  bench.elect(1);
  bench.tick(5);
  bench.member(3).isDiskStuck = true;
  bench.propose(1, 'r1', 'a');
  bench.tick(MINUTE_TICKS);
  let answers = 0;
  bench.isLost = ({ from, type }) => {
    if (from === 3 && type === 'MsgAppResp') answers += 1;
    return false;
  };
  bench.unstick(bench.member(3));
  expect(bench.member(3).machine.texts).toEqual(['a']);
  expect(answers).toBeLessThan(10);
});
