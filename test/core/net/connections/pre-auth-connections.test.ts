import { expect, it } from 'vitest';
import { PreAuthConnections } from '../../../../core/net/connections/index.ts';

function preAuthOf(countMax: number, ...all: [name: string, address: string][]) {
  const preAuth = new PreAuthConnections<string, string>(countMax);
  const gone = all.map(([name, address]) => preAuth.add(name, name, address));
  return { preAuth, gone };
}

it('evicts nothing below the limit', () => {
  const { preAuth, gone } = preAuthOf(2, ['a', '1'], ['b', '1']);
  expect(gone).toEqual([undefined, undefined]);
  expect(preAuth.all()).toEqual(['a', 'b']);
});

it('at the limit evicts the oldest of the address that has most', () => {
  const { preAuth, gone } = preAuthOf(3, ['a', '1'], ['b', '2'], ['c', '2'], ['d', '2'], ['e', '2'], ['f', '1']);
  expect(gone).toEqual([undefined, undefined, undefined, 'b', 'c', 'd']);
  expect(preAuth.all()).toEqual(['a', 'e', 'f']);
});

it('an authenticated connection frees its slot', () => {
  const { preAuth } = preAuthOf(1, ['a', '1']);
  preAuth.delete('a');
  expect(preAuth.add('b', 'b', '1')).toBeUndefined();
});
