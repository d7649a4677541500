import { expect, it, vi } from 'vitest';
import { cachedHealth } from '../../../../core/protocol/index.ts';
import { brokerHealth } from '../../../dashboards/support/mesh.ts';

it('parses equal bytes once, and remembers only the latest reports', () => {
  const parse = vi.fn((node: string) => brokerHealth(node, []));
  const read = (node: string) => cachedHealth(Buffer.from(`report of ${node}`), () => parse(node)).node;
  expect(['a', 'b', 'a'].map(read)).toEqual(['a', 'b', 'a']);
  expect(parse).toHaveBeenCalledTimes(2);
  for (let other = 0; other < 16; other++) read(`n${other}`);
  read('a');
  expect(parse).toHaveBeenCalledTimes(19);
});
