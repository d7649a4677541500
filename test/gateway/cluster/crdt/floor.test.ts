import { expect, test } from 'vitest';
import type { State } from '../../../../gateway/cluster/crdt/core/index.ts';
import { at, bytesOf, copyOf, replicaNamed, valuesAt } from './replicas.ts';

const clock = { ms: 1_000 };

/** Two replicas that saw a removal timestamped far in the future. The first has pruned its tombstone; the second has not. */
function oneHasDropped(): [dropped: State, kept: State] {
  const dropped = replicaNamed('a', clock, 10_000);
  dropped.write(at('=x'), 1);
  dropped.write(at('=x'), undefined);
  const kept = copyOf(dropped, 'b');
  dropped.prune(dropped.vector());
  expect([dropped.sizes.removals, kept.sizes.removals]).toEqual([0, 1]);
  return [dropped, kept];
}

test('a write survives on all replicas, even where a removal with a later timestamp is not yet dropped', () => {
  const [a, b] = oneHasDropped();
  // Simulates a restart after the clock was set back: no remaining entry carries that timestamp.
  const again = replicaNamed('a', clock);
  again.restore({ vector: a.vector(), floor: a.floor, entries: a.since(new Map()).entries });
  again.write(at('=x'), 7);
  b.join(again.since(b.vector()));
  expect([valuesAt(again, at('=x')), valuesAt(b, at('=x'))]).toEqual([[7], [7]]);
});

test("a new replica's writes from before it learnt of dropped removals are refused until rewritten", () => {
  const [a, b] = oneHasDropped();
  const c = replicaNamed('c', clock);
  c.write(at('=x'), 7);
  expect(a.canJoin(c.since(a.vector()))).toBe(false);
  const whole = a.since(c.vector());
  expect(c.canJoin(whole)).toBe(true);
  c.join(whole);
  for (const state of [a, b]) {
    const delta = c.since(state.vector());
    expect(state.canJoin(delta)).toBe(true);
    state.join(delta);
    expect(valuesAt(state, at('=x'))).toEqual([7]);
    expect(bytesOf(state)).toEqual(bytesOf(c));
  }
});

test('concurrent writes of others survive when a replica must change its name', () => {
  const [a, b] = [replicaNamed('a', clock), replicaNamed('b', clock)];
  a.write(at('+x'), true);
  b.join(a.since(b.vector()));
  a.write(at('+x'), undefined);
  b.write(at('+x'), true);
  a.join(b.since(a.vector()));
  a.rename('site/a~2', 1);
  b.join(a.since(b.vector()));
  for (const state of [a, b]) expect(valuesAt(state, at('+x'))).toEqual([true, undefined]);
});
