import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { mergeRosters } from '../../server/roster.ts';
import { node } from './support.ts';

describe('mergeRosters', () => {
  it('converges in any order', async () => {
    const fields = fc.record({ revision: fc.nat(2), host: fc.constantFrom('a', 'b'), isRemoved: fc.boolean() });
    const roster = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), fields).map((each) => node(...each)));
    const converges = fc.property(roster, roster, roster, (a, b, c) => {
      const all = mergeRosters(mergeRosters(a, b), c);
      expect(mergeRosters(a, mergeRosters(c, b))).toEqual(all);
      expect(mergeRosters(all, b)).toEqual(all);
    });
    await fc.assert(converges, { seed: 1 });
  });

  it('takes a new address, but never revives a removed node', () => {
    const moved = [1, 2].map((number) => node(number, { revision: 5, host: 'new' }));
    const removed = node(2, { isRemoved: true });
    expect(mergeRosters([node(1), removed], moved)).toEqual([moved[0], removed]);
  });
});
