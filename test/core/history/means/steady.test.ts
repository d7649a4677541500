import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { exportMeans, periodsOf } from '../../../../core/history/index.ts';
import { packSteady } from '../../../../core/history/means/steady.ts';
import { stretchesOf } from '../../../../core/history/means/stretches.ts';
import type { FieldRow, Scan, Source } from '../../../../core/history/source.ts';
import { collect } from '../collect.ts';
import { memorySeries, type Reading, steady } from './memory-series.ts';

const START = 20_000 * 86_400_000;
const PAGE_ROWS = 100;
const columnsOf = (rows: FieldRow[]) =>
  [0, 1].map((at) => Float64Array.from(rows, (row) => Number(row[at]))) as [Float64Array, Float64Array];

it.each([1, 2, 3])('packs readings without changing a mean or a gap (seed %i)', async (seed) => {
  const random = seededRandom(seed);
  const readings: Reading[] = [];
  let toMs = START;
  while (readings.length < 40 * PAGE_ROWS) {
    readings.push([toMs, random.below(3) * 400 * random.next()]);
    // Long pauses occur both between pages and within them.
    const isLong = random.next() < (readings.length % PAGE_ROWS === 0 ? 0.7 : 0.002);
    toMs += 10_000 * (isLong ? 30 + random.below(120) : random.below(31));
  }
  const series = { device: 'room', field: 'power', fromMs: START, toMs };
  const plain = memorySeries(readings, { pageRows: 3 * PAGE_ROWS });
  let packs = 0;
  async function* rows(scan: Scan) {
    for await (const page of plain.rows(scan)) {
      const pages = scan.pack ? [...scan.pack(...columnsOf(page))] : [page];
      packs += pages.flat().filter((row) => 'steady' in row).length;
      yield* pages;
    }
  }
  const figures = async (source: Source) => {
    const means = await collect(exportMeans(source, series, periodsOf('1h', 'UTC'), toMs));
    return JSON.stringify([means, (await collect(stretchesOf(source, series, toMs))).flat()]);
  };
  expect(await figures({ ...plain, rows })).toBe(await figures(plain));
  expect(packs).toBeGreaterThan(40);
});

it('keeps only the ends of a steady page as summaries', () => {
  expect([...packSteady(...columnsOf(steady(START, 86_400_000, 60_000, 4)))].flat()).toHaveLength(68);
});

it.each([100, 10_000, 600_000])('keeps every reading in pages of limited size, %i ms apart', (everyMs) => {
  const readings = Array.from({ length: 40_000 }, (_, at): Reading => [START + at * everyMs, at]);
  const pages = [...packSteady(...columnsOf(readings))];
  expect(Math.max(...pages.map(({ length }) => length))).toBeLessThanOrEqual(2_000);
  expect(pages.flat().flatMap((row) => [...(row.steady?.values ?? [row[1]])])).toEqual([...readings.keys()]);
});
