import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { allSiteKeys } from '../../../../core/auth/index.ts';
import {
  type MeshKeys,
  mergedKeys,
  meshKeysOf,
  rotatedKeys,
  withoutGrace,
} from '../../../../core/site/local-mesh/index.ts';
import { cases } from '../../../support/tier.ts';

const FIRST: MeshKeys = { siteKey: 'first' };

it('lets no earlier key outlast a shorter grace period', () => {
  const keys = rotatedKeys(rotatedKeys(FIRST, 0, 100, 'second'), 10, 20, 'third');
  expect(keys.previousSiteKeys?.map((key) => key.graceUntilMs)).toEqual([30, 30]);
  expect(rotatedKeys(keys, 20, 0).previousSiteKeys?.some((key) => 'graceUntilMs' in key)).toBe(false);
});

it('does not let a node that was offline undo a rotation or reopen a grace period', () => {
  const rotated = rotatedKeys(FIRST, 0, 100, 'a second');
  expect(mergedKeys(FIRST, rotated, 50)).toEqual(rotated);
  expect(mergedKeys(rotated, withoutGrace(rotated), 50)).toEqual(withoutGrace(rotated));
});

it('converges on three nodes after concurrent changes, and forgets no key', async () => {
  const step = fc.tuple(fc.constantFrom('rotate', 'end', 'merge'), fc.nat(2), fc.nat(2), fc.nat(50));
  const property = fc.property(fc.array(step, { maxLength: 15 }), (steps) => {
    const nodes = [FIRST, FIRST, FIRST];
    const made = ['first'];
    for (const [nowMs, [kind, at, from, graceMs]] of steps.entries()) {
      if (kind === 'rotate') made.push(`${graceMs}-${nowMs}`);
      if (kind === 'rotate') nodes[at] = rotatedKeys(nodes[at]!, nowMs, graceMs, made.at(-1));
      else nodes[at] = kind === 'end' ? withoutGrace(nodes[at]!) : mergedKeys(nodes[at]!, nodes[from]!, nowMs);
    }
    for (const [turn, at] of [0, 1, 2, 0, 1, 2].entries())
      for (const other of nodes) nodes[at] = mergedKeys(nodes[at]!, other, 100 + turn);
    for (const node of nodes) expect(meshKeysOf(node)).toEqual(meshKeysOf(nodes[0]!));
    expect(allSiteKeys(nodes[0]!).sort()).toEqual(made.sort());
  });
  await fc.assert(property, { seed: 1, numRuns: cases(500) });
});
