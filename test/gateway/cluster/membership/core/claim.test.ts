import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Claim, MEMBER_STATES, precedence } from '../../../../../gateway/cluster/membership/core/index.ts';

/** Returns the overriding claim. As the maximum of a total order, this is commutative, associative and idempotent. */
function mergeClaims<C extends Omit<Claim, 'name'>>(one: C, other: C): C {
  return precedence(other, one) > 0 ? other : one;
}

const claim = fc.record<Claim>({
  name: fc.constant('a'),
  incarnation: fc.nat({ max: 5 }),
  state: fc.constantFrom(...MEMBER_STATES),
});

describe('claims about a member', () => {
  it('merge associatively, commutatively and idempotently', async () => {
    await fc.assert(
      fc.property(claim, claim, claim, (a, b, c) => {
        expect(mergeClaims(a, b)).toEqual(mergeClaims(b, a));
        expect(mergeClaims(mergeClaims(a, b), c)).toEqual(mergeClaims(a, mergeClaims(b, c)));
        expect(mergeClaims(a, a)).toEqual(a);
        expect(mergeClaims(mergeClaims(a, b), b)).toEqual(mergeClaims(a, b));
      }),
    );
  });

  it('have a total order: the incarnation, then the state', () => {
    const sorted = [
      { incarnation: 1, state: 'alive' },
      { incarnation: 1, state: 'suspect' },
      { incarnation: 1, state: 'dead' },
      { incarnation: 1, state: 'left' },
      { incarnation: 2, state: 'alive' },
    ] as const;
    for (const [one, first] of sorted.entries()) {
      for (const [other, second] of sorted.entries()) {
        expect(Math.sign(precedence(first, second))).toBe(Math.sign(one - other));
      }
    }
  });
});
