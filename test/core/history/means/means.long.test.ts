import { describe, expect, it } from 'vitest';
import { type Random, seededRandom } from '../../../../core/base/random/index.ts';
import { exportMeans } from '../../../../core/history/means/index.ts';
import { periodsOf } from '../../../../core/history/periods.ts';
import { chartMeans } from '../../../../dashboards/console/feed/chart-means.ts';
import { SEED } from '../../../support/seed.ts';
import { sweep } from '../../../support/tier.ts';
import { collect } from '../collect.ts';
import { dayWithBurst, memorySeries, type Reading, steady } from './memory-series.ts';

const [SECOND, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];
const START = Date.UTC(2026, 0, 5);
const LATER = START + 1_000 * DAY;
type Series = ReturnType<typeof memorySeries>;

const exported = (series: Series, { every = '1d', fromMs = START, toMs = START + DAY, nowMs = LATER } = {}) =>
  collect(exportMeans(series, { device: 'room', field: 'power', fromMs, toMs }, periodsOf(every, 'UTC'), nowMs));
const charted = (series: Series, { bucketMs = HOUR, fromMs = START, toMs = START + DAY, nowMs = LATER } = {}) =>
  chartMeans(
    series,
    { measurement: 'reading', site: 'home', device: 'room', metric: 'power', fromMs, toMs },
    bucketMs,
    nowMs,
  );

describe.each([
  ['readings', {}],
  ['minute rollups', { rawFromMs: LATER }],
  ['readings that have expired up to noon', { rawFromMs: START + 12 * HOUR + 90 * SECOND }],
])('from %s', (_, storage) => {
  it.each<[string, Reading[], number, number]>([
    ['a burst among slow readings', dayWithBurst(START), 11, 1],
    [
      'a burst in every hour',
      steady(START, DAY, HOUR, 0).flatMap(([ms]) => [
        ...steady(ms, 6 * MINUTE, 5 * SECOND, 100),
        ...steady(ms + 6 * MINUTE, 54 * MINUTE, 6 * MINUTE, 0),
      ]),
      10,
      1,
    ],
    ['an outage', [...steady(START, 6 * HOUR, MINUTE, 4), ...steady(START + 18 * HOUR, 6 * HOUR, HOUR, 8)], 6, 0.5],
    [
      'two outages around one reading',
      [
        ...steady(START, 6 * HOUR, MINUTE, 4),
        [START + 12 * HOUR, 4],
        ...steady(START + 18 * HOUR, 6 * HOUR, MINUTE, 4),
      ],
      4,
      0.5007,
    ],
    [
      'a sensor that dies in a burst',
      [...steady(START, 11 * HOUR, HOUR, 0), ...steady(START + 11 * HOUR, HOUR, 10 * SECOND, 12)],
      1,
      0.5,
    ],
    ['one lost reading', steady(START, DAY, HOUR, 0.1).toSpliced(7, 1), 0.1, 1],
    ['one reading a day', steady(START - 9.5 * DAY, 20 * DAY, DAY, -18), -18, 1],
    ['a single reading', [[START + HOUR, 7]], 7, 0.0035],
  ])('an export and a chart agree on %s', async (_, readings, mean, coverage) => {
    const series = memorySeries(readings, storage);
    const expected = { mean, coverage, notes: coverage < 1 ? ['partial'] : [] };
    expect(await exported(series)).toMatchObject([expected]);
    expect((await charted(series)).overall).toMatchObject(expected);
  });
});

it('marks a mean from hour rollups as estimated if their rate or values vary', async () => {
  const readings = [
    ...dayWithBurst(START),
    ...steady(START + DAY, DAY, 5 * MINUTE, 0).map(([ms], at): Reading => [ms, at % 2]),
  ];
  const series = memorySeries(readings, { rawFromMs: LATER, minutesFromMs: LATER });
  const burst = {
    mean: expect.closeTo((23 * 10 + (300 * 298 + 11 * 10) / 311) / 24),
    coverage: 1,
    notes: ['estimated'],
  };
  expect(await exported(series, { toMs: START + 2 * DAY })).toMatchObject([burst, { mean: 0.5, notes: ['estimated'] }]);
  expect((await charted(series)).overall).toMatchObject(burst);
});

it('weights the bursts of a long range, which the store summarizes', async () => {
  const series = memorySeries(steady(START, 200 * DAY, DAY, 0).flatMap(([ms]) => dayWithBurst(ms)));
  const range = { toMs: START + 200 * DAY, bucketMs: DAY };
  const { buckets, overall } = await charted(series, range);
  expect(overall).toMatchObject({ mean: 11, coverage: 1, notes: [] });
  for (const days of [buckets, await exported(series, range)])
    expect(days.map(({ mean }) => mean)).toEqual(Array(200).fill(11));
});

it('weights a burst that recurs in every step', async () => {
  const series = memorySeries(
    steady(START, 14 * DAY, 5 * MINUTE, 0).flatMap(([ms]) => [
      ...steady(ms, MINUTE, 2 * SECOND, 1_000),
      ...steady(ms + MINUTE, 4 * MINUTE, MINUTE, 0),
    ]),
  );
  const range = { toMs: START + 14 * DAY };
  expect((await exported(series, range)).map(({ mean }) => mean)).toEqual(Array(14).fill(200));
  expect((await charted(series, range)).overall).toMatchObject({ mean: 200, notes: [] });
});

it('carries a value into the next period, but draws a single reading as it was measured', async () => {
  const series = memorySeries([...steady(START - 135 * MINUTE, 3 * HOUR, HOUR, 0), [START + 45 * MINUTE, 2_000]]);
  expect(await exported(series, { every: '1h' })).toMatchObject([{ min: 2_000, mean: 500, notes: ['carried'] }]);
  expect((await charted(series)).buckets).toMatchObject([{ mean: 2_000 }]);
});

it('does not cover the future', async () => {
  const [series, nowMs] = [memorySeries(steady(START, 6 * HOUR, 2.5 * HOUR, 3)), START + 6 * HOUR];
  expect(await exported(series, { nowMs })).toMatchObject([{ mean: 3, coverage: 0.25 }]);
  expect((await charted(series, { nowMs })).overall).toMatchObject({ mean: 3, coverage: 1 });
});

/** A sensor that changes its rate and has outages, and its true value in each 10 s of three days: NaN while it is off. */
function simulate(random: Random): { readings: Reading[]; truth: number[] } {
  const [readings, truth]: [Reading[], number[]] = [[], []];
  const run = (ticks: number, count: number): void => {
    const level = random.below(200) - 50;
    for (let n = 0; n < count; n++) {
      const value = level + random.below(10);
      readings.push([START + truth.length * 10 * SECOND, value]);
      truth.push(...Array(ticks).fill(value));
    }
  };
  while (truth.length < 3 * 8_640) {
    const ticks = [6, 30, 90, 180][random.below(4)]!;
    run(ticks, 4 + random.below(40));
    run(1 + random.below(3), 6 * random.below(20));
    run(ticks, 40);
    if (random.below(2) === 0) truth.push(...Array(6 * (150 + random.below(600))).fill(Number.NaN));
  }
  return { readings, truth };
}

it.each(Array.from({ length: sweep(8, 25) }, (_, n) => `${SEED}-${n}`))(
  'finds the true mean and coverage, seed %s',
  async (seed) => {
    const random = seededRandom(seed);
    const { readings, truth } = simulate(random);
    const series = memorySeries(readings, {
      rawFromMs: START + random.below(3 * DAY),
      pageRows: 1 + random.below(200),
    });
    const model = ({ fromMs, toMs }: { fromMs: number; toMs: number }, digits: number) => {
      const ticks = truth.slice((fromMs - START) / (10 * SECOND), (toMs - START) / (10 * SECOND));
      const known = ticks.filter((value) => !Number.isNaN(value));
      return {
        mean: expect.closeTo(known.reduce((a, b) => a + b) / known.length, digits),
        coverage: expect.closeTo(known.length / ticks.length, 3),
      };
    };
    const range = { fromMs: START + 6 * HOUR * random.below(4), toMs: START + 6 * HOUR * (8 + random.below(4)) };
    const count = readings.filter(([ms]) => ms >= range.fromMs && ms < range.toMs).length;
    for (const every of ['15m', '6h']) {
      const periods = await exported(series, { ...range, every });
      expect(periods).toMatchObject(periods.map((period) => model(period, 6)));
      expect(periods.reduce((sum, period) => sum + period.count, 0)).toBe(count);
    }
    // Compare the mean to only 1 decimal, since a chart of this length resolves the times of readings only to 15 s.
    expect((await charted(series, range)).overall).toMatchObject(model(range, 1));
  },
);

it.each([1, 2, 3, 10])(
  'does not carry %i minutes of readings across the outage in which a range begins',
  async (minutes) => {
    const offMs = START + minutes * MINUTE;
    const series = memorySeries([
      ...steady(START, minutes * MINUTE, SECOND, -20),
      ...steady(offMs + 7 * MINUTE, MINUTE, SECOND, -3),
    ]);
    const range = { fromMs: offMs + MINUTE, toMs: offMs + 8 * MINUTE, bucketMs: 5 * SECOND };
    expect((await charted(series, range)).overall).toMatchObject({ mean: -3, notes: ['partial'] });
  },
);
