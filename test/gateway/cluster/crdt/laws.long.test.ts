import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeDelta, encodeDelta } from '../../../../gateway/cluster/crdt/codec/index.ts';
import { DIGEST_FANOUT, type State, SUM_BYTES } from '../../../../gateway/cluster/crdt/core/index.ts';
import { AwMap, DocRef } from '../../../../gateway/cluster/crdt/types/index.ts';
import { cases } from '../../../support/tier.ts';
import { bytesOf, copyOf, joined, replicaNamed } from './replicas.ts';

/** Operations on each CRDT type. They use few names, so that replicas conflict. */
const DOINGS: Record<string, (map: AwMap, name: string, number: number) => void> = {
  lwwRegister: (map, name, number) => (number % 4 === 0 ? map.register(name).clear() : map.register(name).set(number)),
  mvRegister: (map, name, number) =>
    number % 4 === 0 ? map.multiValue(name).clear() : map.multiValue(name).set(number),
  awSet: (map, name, number) =>
    number % 3 === 0 ? map.set(name).delete(String(number % 5)) : map.set(name).add(String(number % 5)),
  pnCounter: (map, name, number) => (number % 7 === 0 ? map.counter(name).reset() : map.counter(name).add(number - 5)),
  windowCells: (map, name, number) =>
    number % 5 === 0
      ? map.windows(name).set(String(number % 2), undefined)
      : map.windows(name).set(String(number % 2), [number]),
  awMap: (map, name, number) => {
    const inner = map.map(name).map(String(number % 2));
    if (number % 5 === 0) map.delete(name);
    else if (number % 5 === 1) map.map(name).delete(String(number % 2));
    else if (number % 5 === 2) inner.set('tags').add(String(number));
    else if (number % 5 === 3) inner.counter('count').add(1);
    else inner.register('value').set(number);
  },
};

const step = fc.record({
  replica: fc.nat(2),
  from: fc.nat(2),
  kind: fc.constantFrom('write', 'write', 'write', 'join'),
  doing: fc.nat(),
  name: fc.constantFrom('a', 'b'),
  number: fc.nat(12),
});
const steps = fc.array(step, { maxLength: 40 });

type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

/** Three replicas after a history of writes and joins. */
function play(history: readonly Step[], types: readonly string[]): [State, State, State] {
  const clock = { ms: 1_000 };
  const replicas = ['a', 'b', 'c'].map((name, nth) => replicaNamed(name, clock, (nth - 1) * 7)) as [
    State,
    State,
    State,
  ];
  for (const { replica, from, kind, doing, name, number } of history) {
    const state = replicas[replica] as State;
    if (kind === 'join') {
      state.join((replicas[from] as State).since(state.vector()));
      continue;
    }
    const type = types[doing % types.length] as string;
    DOINGS[type]?.(new AwMap(new DocRef(state, 'things', type)), name, number);
  }
  return replicas;
}

/** Copies the buckets whose checksums differ. */
function repair(state: State, by: State): void {
  const wanted = new Set<number>();
  for (let group = 0; group < DIGEST_FANOUT; group++) {
    const [ours, theirs] = [state.digest.bucketsOf(group), by.digest.bucketsOf(group)];
    for (let at = 0; at < ours.length; at += SUM_BYTES) {
      if (ours.compare(theirs, at, at + SUM_BYTES, at, at + SUM_BYTES) !== 0)
        wanted.add(group * DIGEST_FANOUT + at / SUM_BYTES);
    }
  }
  const known = by.vector();
  state.joinBuckets({ from: known, to: known, floor: by.floor, buckets: by.buckets(wanted), news: [] });
}

const options = { numRuns: cases(60) };

describe.each([
  ...Object.keys(DOINGS).map((type) => [type, [type]] as const),
  ['all together', Object.keys(DOINGS)] as const,
])('joining %s', (_, types) => {
  test('is commutative, associative and idempotent', async () => {
    await fc.assert(
      fc.property(steps, (history) => {
        const [a, b, c] = play(history, types);
        expect(bytesOf(joined(a, b))).toEqual(bytesOf(joined(b, a)));
        expect(bytesOf(joined(joined(a, b), c))).toEqual(bytesOf(joined(a, joined(b, c))));
        expect(bytesOf(joined(a, a))).toEqual(bytesOf(copyOf(a)));
        expect(bytesOf(joined(joined(a, b), b))).toEqual(bytesOf(joined(a, b)));
      }),
      options,
    );
  });

  test('a delta gives the same result as the whole state', async () => {
    await fc.assert(
      fc.property(steps, steps, (before, after) => {
        const [a, b] = play(before, types);
        const known = b.vector();
        const [later] = play([...before, ...after], types);
        const byDelta = copyOf(b);
        byDelta.join(decodeDelta(encodeDelta(later.since(known))));
        expect(bytesOf(byDelta)).toEqual(bytesOf(joined(b, later)));
        expect(byDelta.digest.groups()).toEqual(joined(b, later).digest.groups());
        expect(a.sizes.entries).toBeGreaterThanOrEqual(0);
      }),
      options,
    );
  });

  test('a repair from a replica that dropped its removals gives the same result as the whole state', async () => {
    await fc.assert(
      fc.property(steps, steps, (before, after) => {
        const [, behind] = play(before, types);
        const [a, b, c] = play([...before, ...after], types);
        const ahead = joined(joined(a, b), c);
        ahead.prune(ahead.vector());
        repair(behind, ahead);
        behind.prune(behind.vector());
        expect(bytesOf(behind)).toEqual(bytesOf(ahead));
        expect(behind.digest.groups()).toEqual(ahead.digest.groups());
      }),
      options,
    );
  });

  test('fully joined replicas are byte-identical, in any order', async () => {
    await fc.assert(
      fc.property(steps, fc.array(fc.tuple(fc.nat(2), fc.nat(2)), { maxLength: 12 }), (history, order) => {
        const replicas = play(history, types);
        for (const [to, from] of order)
          (replicas[to] as State).join((replicas[from] as State).since((replicas[to] as State).vector()));
        for (const to of replicas) for (const from of replicas) to.join(from.since(to.vector()));
        for (const to of replicas) for (const from of replicas) to.join(from.since(to.vector()));
        const [a, b, c] = replicas;
        expect(bytesOf(b)).toEqual(bytesOf(a));
        expect(bytesOf(c)).toEqual(bytesOf(a));
      }),
      options,
    );
  });
});
