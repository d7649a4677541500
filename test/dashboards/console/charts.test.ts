import { describe, expect, it } from 'vitest';
import type { History } from '../../../dashboards/console/model/history.ts';
import { deletionOf, findSpike } from '../../../dashboards/console/web/chart/spike.ts';
import { stateSpans } from '../../../dashboards/console/web/chart/states.ts';
import { meanCaveat, summaryOf } from '../../../dashboards/console/web/chart/summary.ts';
import { firstRange } from '../../../dashboards/console/web/pages/explore/view.ts';

const MINUTE_MS = 60_000;

/** The history of one reading a minute, in buckets of `size` readings. */
function historyOf(values: number[], size = 1): History {
  const buckets = [...Map.groupBy(values, (_, at) => (at - (at % size)) * MINUTE_MS)];
  return {
    device: 'probe',
    metric: 'temperature',
    bucketMs: size * MINUTE_MS,
    points: buckets.map(([timeMs, all]) => [timeMs, all.reduce((a, b) => a + b) / all.length]),
    stats: buckets.map(([, all]) => [Math.min(...all), Math.max(...all), all.length, all.at(-1)!]),
  };
}

describe('deleting a spike', () => {
  it.each([
    ['a peak', { 103: 85 }, 103, [103]],
    ['a dip', { 103: -127 }, 103, [103]],
    ['the first reading', { 0: 85 }, 0, [0]],
    ['the last reading', { 299: 85 }, 299, [299]],
    ['a run across two buckets', { 109: 85, 110: 84, 111: 85 }, 109, [109, 110, 111]],
    ['only the chosen one of two', { 103: 60, 114: 85 }, 103, [103]],
  ])('selects %s and no neighbour', (_, planted: Record<number, number>, clicked, expected) => {
    const values = Array.from({ length: 300 }, (_, at) => planted[at] ?? 20 + Math.sin(at / 20));
    const spike = findSpike(historyOf(values, 10), (clicked - 9) * MINUTE_MS, clicked * MINUTE_MS)!;
    const { from, to, above, below } = deletionOf(spike, historyOf(values), { fromMs: 0, toMs: 300 * MINUTE_MS });
    const inRange = [...values.keys()].filter(
      (at) => at * MINUTE_MS >= Date.parse(from) && at * MINUTE_MS < Date.parse(to),
    );
    const pastLimit = inRange.filter((at) => values[at]! > Number(above) || values[at]! < Number(below));
    expect([inRange, pastLimit]).toEqual([expected, expected]);
  });

  it('finds none in a constant value, a lasting step or a single reading', () => {
    for (const values of [Array(60).fill(4), [...Array(30).fill(4), ...Array(30).fill(20)], [4]])
      expect(findSpike(historyOf(values))).toBeUndefined();
  });

  it('refuses a spike that is no longer stored', () => {
    const spike = { timeMs: 0, value: 85, excess: 65 };
    expect(() => deletionOf(spike, historyOf([20, 20]), { fromMs: 0, toMs: MINUTE_MS })).toThrow('not in the store');
  });
});

it.each([
  [1, [], ''],
  [0.5, ['partial'], ' (readings cover 50% of the time)'],
  [0.001, ['partial', 'estimated'], ' (estimated; readings cover under 1% of the time)'],
])('shows the mean over time, with a coverage of %d', (coverage, notes, caveat) => {
  const line = { ...historyOf([1, 9, 2, 8], 3), overall: { mean: 3, coverage, notes } };
  expect([summaryOf(line).mean, meanCaveat(line)]).toEqual([3, caveat]);
});

it.each([
  [0.5, ' (includes an earlier reading)'],
  [9.5, ' (includes an earlier reading)'],
  [9 + 1e-12, ''],
])('explains a mean of %d beside readings from 1 to 9', (mean, caveat) =>
  expect(meanCaveat({ ...historyOf([1, 9, 2, 8], 3), overall: { mean, coverage: 1, notes: [] } })).toBe(caveat),
);

it('summarises the readings, not the means of their buckets', () => {
  expect(summaryOf(historyOf([1, 9, 2, 8], 3))).toEqual({ min: [0, 1], mean: 5, max: [0, 9] });
});

it('shows a state shorter than a bucket, and none once readings are overdue', () => {
  const spans = stateSpans(historyOf([0, 0, 1, 0, 0, 0], 2), 0, 100 * MINUTE_MS);
  expect(spans.map(({ state, fromMs, toMs }) => [state, fromMs / MINUTE_MS, toMs / MINUTE_MS])).toEqual([
    ['off', 0, 6],
    ['on', 2, 4],
    [undefined, 6, 100],
  ]);
});

it.each([
  [1_000, 0, '15m'],
  [10 * MINUTE_MS, 0, '24h'],
  [60 * MINUTE_MS, 0, '7d'],
  [1_000, 10 * 1_440 * MINUTE_MS, '30d'],
])('starts a device that reports every %i ms, last %i ms ago, at %s', (intervalMs, ageMs, range) => {
  expect(firstRange([{ intervalMs, lastSeenMs: 0 }], ageMs)).toBe(range);
});
