import { expect, it } from 'vitest';
import { weightedMeans } from '../../../../core/history/means/weighted.ts';

it.each([
  ['bursts in every hour', 3_600_000, 0, 100, 88.9, ['estimated']],
  ['pulses in every minute', 60_000, 0, 2_000, 1_000, ['estimated']],
  ['a steady temperature', 3_600_000, 19, 21, 20, []],
  ['a freezer', 3_600_000, -19, -17, -18, []],
])('says whether the mean of rollups of %s is estimated', async (_name, widthMs, min, max, mean, notes) => {
  const range = { fromMs: 0, toMs: 24 * widthMs };
  const rollup = { widthMs, min, max, sum: 60 * mean, count: 60, last: min };
  const page = Array.from({ length: 24 }, (_, at) => ({ ...rollup, timeMs: at * widthMs }));
  const { value } = await weightedMeans([page], { at: () => range }, range, range.toMs).next();
  expect(value).toMatchObject({ mean, notes });
});
