import { expect, it } from 'vitest';
import { isOutranked } from '../../../gateway/latest/index.ts';

const STATES = {
  idle: { isReady: false, isActing: false },
  ready: { isReady: true, isActing: false },
  acting: { isReady: true, isActing: true },
  stopping: { isReady: false, isActing: true },
};

it.each([
  ['ready', 'ready', 'a'],
  ['ready', 'acting', 'b'],
  ['ready', 'stopping', 'b'],
  ['acting', 'acting', 'a'],
  ['stopping', 'acting', 'a'],
  ['idle', 'ready', 'b'],
  ['idle', 'idle', 'ab'],
] as const)('of a (%s) and b (%s), leaves %s', (first, second, left) => {
  const [a, b] = [
    { name: 'a', ...STATES[first] },
    { name: 'b', ...STATES[second] },
  ];
  expect((isOutranked(a, [b]) ? '' : 'a') + (isOutranked(b, [a]) ? '' : 'b')).toBe(left);
});
