import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Coverage } from '../../../../gateway/pipeline/replication/coverage.ts';

const END = 60;

describe('Coverage', () => {
  it('is the set of what was added, with its floor and its holes, also after it was saved', async () => {
    const span = fc.tuple(fc.nat(END), fc.nat(12)).map(([from, length]) => ({ from, to: from + length }));
    await fc.assert(
      fc.property(fc.nat(10), fc.array(span, { maxLength: 20 }), (floor, spans) => {
        const coverage = new Coverage({ floor, ranges: [] });
        const done = new Set(Array(floor).keys());
        for (const one of spans) {
          coverage.add(one);
          for (let position = one.from; position < one.to; position++) done.add(position);
        }
        const restored = new Coverage(JSON.parse(JSON.stringify(coverage.snapshot())));
        const missing = Array.from(Array(END).keys()).filter((position) => !done.has(position));
        for (const each of [coverage, restored]) {
          for (let position = 0; position < END; position++) expect(each.has(position)).toBe(done.has(position));
          expect(each.missingBelow(END)).toBe(missing.length);
          expect(each.firstHole(END)?.from).toBe(missing[0]);
          if (missing[0] !== undefined) expect(each.floor).toBe(missing[0]);
          const hole = each.firstHole(END);
          if (hole !== undefined) {
            expect(missing).toEqual(expect.arrayContaining([hole.from, hole.to - 1]));
            expect(hole.to === END || done.has(hole.to)).toBe(true);
          }
        }
      }),
    );
  });
});
