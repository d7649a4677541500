import { describe, expect, it } from 'vitest';
import { isolatedIndexes, withGaps } from '../../../../dashboards/console/web/chart/gaps.ts';

/** The times, in s, after which the line breaks. */
function breaksOf(timesS: number[], bucketS = 1): number[] {
  const [times, values] = withGaps(
    timesS.map((time) => [time * 1_000, 1]),
    bucketS * 1_000,
  );
  return values.flatMap((value, index) => (value === null ? [times[index - 1]! / 1_000] : []));
}

const every = (stepS: number, count: number, startS = 0): number[] =>
  Array.from({ length: count }, (_, index) => startS + index * stepS);

describe('a line', () => {
  it('breaks at an outage, however short a part of the range it is', () => {
    expect(breaksOf([...every(1, 300), ...every(1, 300, 310)])).toEqual([299]);
  });

  it.each([2, 3, 24])('joins %i readings of an hourly sensor, at any resolution', (count) => {
    for (const bucketS of [1, 60, 3_600]) expect(breaksOf(every(3_600, count), bucketS)).toEqual([]);
  });

  it('breaks where a slow sensor pauses, but not where it misses one reading', () => {
    expect(breaksOf([...every(600, 6), ...every(600, 6, 4_200), ...every(600, 6, 20_000)])).toEqual([7_200]);
  });

  it('follows a sensor that changes its rate', () => {
    expect(breaksOf([...every(1, 100), ...every(300, 10, 399), ...every(1, 100, 3_399)])).toEqual([]);
  });

  it('is empty without points', () => {
    expect(withGaps([], 1_000)).toEqual([[], []]);
  });
});

it('marks the values that no line reaches, ignoring the timestamps of other lines', () => {
  expect(isolatedIndexes([1, null, 2, undefined, 3, null, undefined, 0, undefined])).toEqual([0, 7]);
});
