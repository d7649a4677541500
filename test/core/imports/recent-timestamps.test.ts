import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { RecentTimestamps } from '../../../core/imports/recent-timestamps.ts';
import { cases } from '../../support/tier.ts';

it('counts repeats like two generations of a plain map, in any order of rows', async () => {
  const timeNs = fc.oneof(
    { weight: 20, arbitrary: fc.bigInt(-12n, 12n) },
    { weight: 1, arbitrary: fc.constant(2n ** 64n) },
  );
  const rows = fc.array(fc.tuple(fc.constantFrom('a', 'b'), timeNs), { maxLength: 60, size: 'max' });
  await fc.assert(
    fc.property(rows, fc.constantFrom(-1, 0, 1), fc.integer({ min: 1, max: 40 }), (given, direction, capacity) => {
      const ordered = given.toSorted(([, one], [, other]) => direction * Number(one - other));
      const timestamps = new RecentTimestamps(capacity);
      let recent = new Map<string, number>();
      let older = new Map<string, number>();
      for (const [series, time] of [...ordered, ...given]) {
        const key = `${series} ${time}`;
        const repeats = recent.get(key) ?? older.get(key) ?? 0;
        if (recent.set(key, repeats + 1).size >= capacity) [older, recent] = [recent, new Map()];
        expect(timestamps.count(series, time)).toBe(repeats);
      }
    }),
    { seed: 1, numRuns: cases(300) },
  );
});
