import { expect, it } from 'vitest';
import { Column, SeriesRow, SeriesTable, type Shape, type StoredFields } from '../../../gateway/series/index.ts';
import { batchOf } from './batch-of.ts';

const reading = (metrics: StoredFields, more = {}) => ({
  site: 'home',
  device: 'a',
  boot: undefined,
  seq: undefined,
  tsMs: 1_000,
  timeQuality: 'none' as const,
  metrics,
  ...more,
});

it('returns each reading as it was appended, while its columns grow', () => {
  const readings = Array.from({ length: 30 }, (_, at) => [
    reading({ t: at / 10, on: at % 2 === 0, mode: `m${at}`, a: 1, b: -0 }, { tieBreak: at, isPlain: true }),
    reading({ t: -at }, { device: 'b', boot: 'x', seq: at * 2 ** 40, timeQuality: 'sync', tsMs: at }),
  ]).flat();
  const batch = batchOf(readings);
  expect(readings.map((_, at) => batch.reading(at))).toEqual(readings);
});

it('shares a shape between readings of one form, and a row between shapes', () => {
  const table = new SeriesTable();
  const { shapes } = batchOf(
    [{ t: 1, h: 2 }, { t: 3, h: 4 }, { h: 5 }, { t: 'x', h: 4 }].map((m) => reading(m)),
    table,
  );
  expect(shapes[1]).toBe(shapes[0]);
  expect(new Set(shapes).size).toBe(3);
  const [first, , third] = shapes as [Shape, Shape, Shape];
  const column = new Column(SeriesRow);
  column.set(first.series[1] as SeriesRow, 'kept');
  expect(column.get(third.series[0] as SeriesRow)).toBe('kept');
  table.delete(first.device);
  expect(column.get(table.rowOf('home', 'a').seriesOf('h'))).toBeUndefined();
});
