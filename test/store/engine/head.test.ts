import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Run, valueAt } from '../../../store/engine/columns.ts';
import { HeadTable } from '../../../store/engine/head/index.ts';
import { cases } from '../../support/tier.ts';

function pointsOf(run: Run | undefined): unknown[] {
  if (run === undefined) return [];
  return Array.from({ length: run.to - run.from }, (_, at) => [
    run.timesNs[run.from + at],
    valueAt(run.column(0), run.from + at, 'integer'),
    valueAt(run.column(1), run.from + at, 'string'),
  ]);
}

it('gives each series its points in order of time, with the last value of each field', async () => {
  const row = fc.record({
    series: fc.nat(5),
    timeNs: fc.oneof(fc.nat(8), fc.nat(1e6)),
    count: fc.option(fc.oneof(fc.integer(), fc.bigInt({ min: 2n ** 54n, max: 2n ** 62n }))),
    text: fc.option(fc.constantFrom('a', 'b')),
  });
  await fc.assert(
    fc.property(fc.array(fc.array(row, { maxLength: 700, size: 'max' }), { maxLength: 4 }), (writes) => {
      const table = new HeadTable(0, 0, { bytes: 0 });
      const model = Array.from({ length: 6 }, () => new Map<number, [number, unknown, unknown]>());
      for (const rows of writes) {
        for (const { series, timeNs, count, text } of rows) {
          const at = table.append(series, timeNs);
          if (count !== null) table.column(0, 'integer').set(at, count);
          if (text !== null) table.column(1, 'string').set(at, text);
          const before = model[series]?.get(timeNs);
          model[series]?.set(timeNs, [timeNs, count ?? before?.[1] ?? null, text ?? before?.[2] ?? null]);
        }
        // Fetch every series' rows before reading any, to check that they stay valid although they share arrays.
        const runs = model.map((_, series) => table.run(series));
        expect(runs.map(pointsOf)).toEqual(model.map((points) => [...points.values()].sort((a, b) => a[0] - b[0])));
      }
    }),
    { numRuns: cases(30) },
  );
});

it('counts little more memory than its rows take, and lacks a field wherever none was set', () => {
  const memory = { bytes: 0 };
  const table = new HeadTable(0, 1, memory);
  const rows = 140_000;
  for (let at = 0; at < rows; at++) {
    const row = table.append(0, at);
    if (at % 1_000 === 0) table.column(0, 'float').set(row, at);
    if (at === 20_000) table.column(1, 'float').set(row, at);
  }
  const run = table.run(0) as Run;
  const countOf = (place: number) => run.column(place)?.values.filter((value) => !Number.isNaN(value)).length;
  expect([countOf(0), countOf(1)]).toEqual([140, 1]);
  expect(memory.bytes / (rows * 28)).toBeGreaterThanOrEqual(1);
  expect(memory.bytes / (rows * 28)).toBeLessThan(1.05);
});

it('keeps the sorted run of a long series only', () => {
  const table = new HeadTable(0, 2, { bytes: 0 });
  for (let at = 0; at < 1_000; at++) table.append(at < 10 ? 0 : 1, at);
  expect(table.run(0)).not.toBe(table.run(0));
  expect(table.run(1)).toBe(table.run(1));
});

it('skips older rows for a recent range, but none that was written ahead of its time', () => {
  const table = new HeadTable(0, 2, { bytes: 0 });
  const timesFrom = (fromNs: number): number[] => pointsOf(table.run(0, fromNs)).map((point) => (point as [number])[0]);
  for (let row = 0; row < 30_000; row++) table.append(0, row === 9_000 ? 20_000.5 : row);
  expect(timesFrom(29_000).length).toBeLessThan(5_000);
  for (const fromNs of [28_672, 28_671, 20_000, 255, 0, 25_000])
    expect(timesFrom(fromNs).filter((ns) => ns >= fromNs)).toHaveLength(30_000 - fromNs + Number(fromNs === 20_000));
});
