import { expect, it } from 'vitest';
import { SimMesh } from './sim-mesh.ts';

const KEEP_ALIVE_MS = 200;

it.each([
  ['cut', 1_000],
  ['silence', 3 * KEEP_ALIVE_MS + 300],
] as const)('a ring routes around a failed link (%s) within %i ms', async (fault, withinMs) => {
  const edges: [string, string][] = [
    ['a', 'b'],
    ['b', 'c'],
    ['c', 'd'],
    ['d', 'a'],
  ];
  const mesh = await SimMesh.start({ seed: 'failover', edges, limits: { keepAliveMs: KEEP_ALIVE_MS } });
  mesh.broker('b').subscribe('t');
  await mesh.run(500);
  void mesh.broker('a').publish('t', 'before');
  await mesh.run(100);
  mesh[fault]('a', 'b');
  void mesh.broker('a').publish('t', 'after');
  await mesh.run(withinMs);
  expect(mesh.broker('b').deliveries).toEqual(['t before', 't after']);
});
