import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Stamps, stampOf } from '../../../../gateway/pipeline/ingest/stamps.ts';
import { cases } from '../../../support/tier.ts';

test('never takes a new stamp for a known one, and knows all above its horizon', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 1_500 }), { minLength: 1_000 }), (list) => {
      const [stamps, model] = [new Stamps(), new Set<number>()];
      return list.every((stamp, at) => {
        if (at % 400 === 0) stamps.trim();
        const isRight = stamps.add(stamp) ? !model.has(stamp) || stamp <= stamps.horizon : model.has(stamp);
        model.add(stamp);
        return isRight;
      });
    }),
    { seed: 1, numRuns: cases(20) },
  );
});

test('numbered readings of a stopped clock are all new', () => {
  const stamps = new Stamps();
  expect(Array.from({ length: 5_000 }, (_, seq) => stamps.add(stampOf(1.8e12, seq)))).not.toContain(false);
});
