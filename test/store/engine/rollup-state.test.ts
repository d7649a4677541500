import { expect, test } from 'vitest';
import { RollupState } from '../../../store/engine/rollup-state.ts';

const MINUTE_MS = 60_000;

test('a reading that comes while its bucket is compared counts, however many buckets were written before', () => {
  for (const buckets of [10, 4_096]) {
    const state = new RollupState(MINUTE_MS);
    for (let bucket = 1; bucket <= buckets; bucket++) state.noteMeasured(bucket * MINUTE_MS);
    const last = buckets * MINUTE_MS;
    state.beginCheck([last, last + MINUTE_MS]);
    state.noteMeasured(last + 1);
    state.endCheck([[last, last + MINUTE_MS]]);
    expect(state.verified).toEqual([]);
  }
});
