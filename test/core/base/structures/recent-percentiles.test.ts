import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { RecentPercentiles } from '../../../../core/base/structures/index.ts';

it('is at most 1% above the exact percentile', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(1e9), { minLength: 1 }), fc.integer({ min: 1, max: 100 }), (values, percent) => {
      const recent = new RecentPercentiles(1);
      for (const value of values) recent.record(value);
      const exact = values.toSorted((a, b) => a - b)[Math.ceil((values.length * percent) / 100) - 1] as number;
      expect(recent.percentile(percent)).toBeGreaterThanOrEqual(exact);
      expect(recent.percentile(percent)).toBeLessThanOrEqual(1.01 * exact);
    }),
  );
});

it('forgets the oldest period', () => {
  const recent = new RecentPercentiles(2);
  const highest = [[9], [5], [], []].map((values) => {
    recent.rotate();
    for (const value of values) recent.record(value);
    return recent.percentile(100);
  });
  expect(highest).toEqual([9, 9, 5, 0]);
});
