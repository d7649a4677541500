import { expect, test } from 'vitest';
import { Stability } from '../../../../../gateway/cluster/crdt/sync/stability.ts';

const vector = (counters: Record<string, number>) => new Map(Object.entries(counters));

test('nothing is stable until the members are known and each has reported', () => {
  const stability = new Stability();
  expect(stability.stable(vector({ a: 3 }))).toEqual(new Map());
  stability.require(['b', 'c']);
  stability.note({ of: 'b', vector: vector({ a: 2 }), at: vector({ a: 2 }) }, vector({ a: 3 }));
  expect(stability.stable(vector({ a: 3 }))).toEqual(new Map());
  expect(stability.missing()).toEqual(['c']);
  stability.note({ of: 'c', vector: vector({ a: 1 }), at: vector({ a: 1 }) }, vector({ a: 3 }));
  expect(stability.stable(vector({ a: 3 }))).toEqual(vector({ a: 1 }));
  expect(stability.stable(vector({}))).toEqual(new Map());
});

test("a report counts only once the reporter's writes have arrived: one concurrent with the removal may be in flight", () => {
  const stability = new Stability();
  stability.require(['b']);
  // Replica b has seen replica a's removal (counter 1), but an earlier write of b has not arrived here yet.
  stability.note({ of: 'b', vector: vector({ a: 1, b: 1 }), at: vector({ a: 1, b: 1 }) }, vector({ a: 1 }));
  expect(stability.stable(vector({ a: 1 }))).toEqual(new Map());
  stability.review(vector({ a: 1, b: 1 }));
  expect(stability.stable(vector({ a: 1, b: 1 }))).toEqual(vector({ a: 1, b: 1 }));
});

test('a removed member is not waited for, and counts again when it returns', () => {
  const stability = new Stability();
  stability.require(['b', 'c']);
  stability.note({ of: 'b', vector: vector({ a: 5 }), at: vector({ a: 5 }) }, vector({ a: 5 }));
  stability.require(['b']);
  expect(stability.stable(vector({ a: 5 }))).toEqual(vector({ a: 5 }));
  stability.require(['b', 'c']);
  expect(stability.stable(vector({ a: 5 }))).toEqual(new Map());
});
