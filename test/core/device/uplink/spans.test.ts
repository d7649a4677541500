import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type Span, Spans } from '../../../../core/device/uplink/spans.ts';
import { SEED } from '../../../support/seed.ts';

const END = 200;

it.each(['oldest-first', 'newest-first'] as const)(
  'gives each position once, %s, whatever is removed meanwhile',
  (order) => {
    const random = seededRandom(SEED);
    for (let round = 0; round < 50; round++) {
      const spans = new Spans([{ from: random.below(20), to: Number.POSITIVE_INFINITY }]);
      const left = new Set(Array.from({ length: END }, (_, position) => position).filter((at) => at >= spans.first));
      const remove = (span: Span): void => {
        spans.remove(span);
        for (let at = span.from; at < span.to; at++) left.delete(at);
      };
      for (let holes = random.below(5); holes > 0; holes--) {
        const from = random.below(END);
        remove({ from, to: from + 1 + random.below(30) });
      }
      for (let span = spans.next(order, END, 7); span !== undefined; span = spans.next(order, END, 7)) {
        const wanted = order === 'oldest-first' ? Math.min(...left) : Math.max(...left);
        expect([span.from, span.to - 1], `seed ${SEED}`).toContain(wanted);
        for (let at = span.from; at < span.to; at++) expect(left.has(at), `seed ${SEED}`).toBe(true);
        remove(span);
      }
      expect([...left], `seed ${SEED}`).toEqual([]);
      expect(spans.last).toBeGreaterThanOrEqual(END);
    }
  },
);
