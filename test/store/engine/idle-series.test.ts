import { expect, it } from 'vitest';
import { StoreState } from '../../../store/engine/state.ts';
import { LIMITS } from './engine-support.ts';

it('admits new devices in place of silent ones, up to twice the series limit', () => {
  const state = new StoreState({ ...LIMITS, seriesMax: 10 });
  state.change({ type: 'createDatabase', name: 'db' });
  const stored = [0, 2, 48, 96].map((hour) => {
    const nowMs = hour * 3_600_000;
    const lines = Array.from({ length: 12 }, (_, at) => `reading,device=car-${hour}-${at} a=1 ${nowMs}`);
    const request = { database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1_000_000n };
    return state.write(request, nowMs, () => 0n).outcome.stored;
  });
  expect(stored).toEqual([10, 0, 10, 0]);
});
