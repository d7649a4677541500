import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { covers, keepsSiblings, type State, type VersionVector } from '../../../../gateway/cluster/crdt/core/index.ts';
import { cases } from '../../../support/tier.ts';
import { at, replicaNamed, valuesAt } from './replicas.ts';

/*
 * Checks the state against an independent model, which records every write with its writer's version vector and derives each
 * leaf's value from the writes that a replica has seen.
 */

interface Write {
  leaf: string;
  replica: string;
  counter: number;
  knew: VersionVector;
  stampMs: number;
  value: number | undefined;
}

const LEAVES = ['=x', '=y', '~x', '+x', '#x'];

function expected(writes: readonly Write[], leaf: string, known: VersionVector): (number | undefined)[] {
  const there = writes.filter((write) => write.leaf === leaf && covers(known, write));
  const maximal = there.filter((write) => !there.some((other) => other !== write && covers(other.knew, write)));
  if (keepsSiblings(leaf)) return maximal.map(({ value }) => value).sort();
  const last = maximal.sort((one, other) => other.stampMs - one.stampMs || (one.replica < other.replica ? 1 : -1))[0];
  return last === undefined ? [] : [last.value];
}

const step = fc.record({
  replica: fc.nat(3),
  from: fc.nat(3),
  kind: fc.constantFrom('write', 'write', 'remove', 'join', 'part'),
  leaf: fc.constantFrom(...LEAVES),
});

test('the value of a leaf follows from the known writes', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (history) => {
      const clock = { ms: 1_000 };
      const replicas = ['a', 'b', 'c', 'd'].map((name, nth) => replicaNamed(name, clock, (nth % 3) * 5));
      const writes: Write[] = [];
      for (const { replica, from, kind, leaf } of history) {
        const state = replicas[replica] as State;
        const source = replicas[from] as State;
        if (kind === 'join') {
          state.join(source.since(state.vector()));
        } else if (kind === 'part') {
          // A partial delta: one replica's writes and their causal dependencies.
          const delta = source.since(state.vector(), new Set([source.replica]));
          if (state.canJoin(delta)) state.join(delta);
        } else {
          const knew = state.vector();
          const value = kind === 'write' ? writes.length : undefined;
          const entry = state.write(at(leaf), value);
          if (entry === undefined) continue;
          writes.push({ leaf, replica: state.replica, counter: entry.counter, knew, stampMs: entry.stampMs, value });
        }
        for (const each of LEAVES) expect(valuesAt(state, at(each))).toEqual(expected(writes, each, state.vector()));
      }
    }),
    { numRuns: cases(300) },
  );
});
