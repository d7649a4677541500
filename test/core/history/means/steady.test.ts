import { expect, it } from 'vitest';
import { exportMeans, periodsOf } from '../../../../core/history/index.ts';
import { packSteady } from '../../../../core/history/means/steady.ts';
import { stretchesOf } from '../../../../core/history/means/stretches.ts';
import { seededRandom } from '../../../../core/random/index.ts';
import { collect } from '../collect.ts';
import { memorySeries, type Reading, steady } from './memory-series.ts';

const START = 20_000 * 86_400_000;
const PAGE_ROWS = 100;

it.each([1, 2, 3])('packs readings without changing a mean or a gap (seed %i)', async (seed) => {
  const random = seededRandom(seed);
  const readings: Reading[] = [];
  let toMs = START;
  while (readings.length < 40 * PAGE_ROWS) {
    readings.push([toMs, random.below(3) * 400 * random.next()]);
    // Mostly between pages, where the packed readings are nearest.
    const isLong = random.next() < (readings.length % PAGE_ROWS === 0 ? 0.7 : 0.002);
    toMs += 10_000 * (isLong ? 30 + random.below(120) : random.below(31));
  }
  const series = { device: 'room', field: 'power', fromMs: START, toMs };
  const figures = async (pageRows: number) => {
    const source = memorySeries(readings, { pageRows });
    const means = await collect(exportMeans(source, series, periodsOf('1h', 'UTC'), toMs));
    return JSON.stringify([means, (await collect(stretchesOf(source, series, toMs))).flat()]);
  };
  expect(await figures(PAGE_ROWS)).toBe(await figures(5));
});

it('keeps only the ends of a steady page as summaries', () => {
  expect(packSteady(steady(START, 86_400_000, 60_000, 4), 0)).toHaveLength(68);
});
