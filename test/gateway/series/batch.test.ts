import { expect, it } from 'vitest';
import { SeriesTable, type StoredFields } from '../../../gateway/series/index.ts';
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

it('shares a shape between readings of one form, and a layout between the devices of a site', () => {
  const table = new SeriesTable();
  const { shapes } = batchOf(
    [{ t: 1, h: 2 }, { t: 3, h: 4 }, { h: 5 }, { t: 'x', h: 4 }].map((m) => reading(m)),
    table,
  );
  expect(shapes[1]).toBe(shapes[0]);
  expect(new Set(shapes).size).toBe(3);
  const { layout } = table.rowOf('home', 'c').shapeOf({ t: 1, h: 2 });
  expect(table.rowOf('home', 'b').shapeOf({ t: 5, h: 6 }).layout).toBe(layout);
  expect(table.rowOf('barn', 'b').shapeOf({ t: 5, h: 6 }).layout).not.toBe(layout);
  expect(table.rowOf('home', 'b').shapeOf({ t: true, h: 6 }).kinds).toEqual(['boolean', 'number']);
});
