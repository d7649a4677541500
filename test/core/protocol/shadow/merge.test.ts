import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { difference, isSame, mergePatch, type ShadowState } from '../../../../core/protocol/index.ts';

/** Generates shadow states. They contain no nulls, since null means deletion in a merge patch. */
const value = fc.letrec<{ value: unknown; state: ShadowState }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    ...[fc.integer(), fc.boolean(), fc.string({ maxLength: 3 }), fc.array(fc.integer(), { maxLength: 2 })],
    tie('state'),
  ),
  state: fc.dictionary(fc.constantFrom('a', 'b', 'c', '__proto__'), tie('value')) as fc.Arbitrary<ShadowState>,
}));

test('a device that applies its delta has no delta left', async () => {
  await fc.assert(
    fc.property(value.state, value.state, (desired, reported) => {
      const delta = difference(desired, reported);
      expect(delta === undefined || !isSame(delta, {})).toBe(true);
      const then = mergePatch(reported, delta ?? {});
      expect(difference(desired, then)).toBeUndefined();
      expect(difference(desired, desired)).toBeUndefined();
    }),
  );
});

test.each<[ShadowState, ShadowState, ShadowState]>([
  // RFC 7396, appendix A.
  [{ a: 'b' }, { a: 'c' }, { a: 'c' }],
  [{ a: 'b' }, { b: 'c' }, { a: 'b', b: 'c' }],
  [{ a: 'b' }, { a: null }, {}],
  [{ a: 'b', b: 'c' }, { a: null }, { b: 'c' }],
  [{ a: ['b'] }, { a: 'c' }, { a: 'c' }],
  [{ a: { b: 'c' } }, { a: { b: 'd', c: null } }, { a: { b: 'd' } }],
  [{ a: [{ b: 'c' }] }, { a: [1] }, { a: [1] }],
  [{}, { a: { bb: { ccc: null } } }, { a: { bb: {} } }],
])('%j patched by %j is %j', (state, patch, merged) => {
  expect(mergePatch(state, patch)).toEqual(merged);
});
