import { expect, test } from 'vitest';
import { differences, type Point, type Row } from '../../../../../cli/commands/chaos/model/model.ts';

const point: Point = {
  device: 'tank',
  level: 50,
  sentMs: 10_000,
  acknowledgedMs: 10_100,
  offsetMs: 0,
  isDurable: true,
};
const row: Row = { n: 1, device: 'tank', level: 50, timeMs: 10_050 };

test.each<[Partial<Point>, Partial<Row>[], string | undefined]>([
  [{}, [{}], undefined],
  [{}, [], 'is missing'],
  [{ isDurable: false }, [], undefined],
  [{ sentMs: 30_000 }, [], undefined],
  [{ isDeleted: true }, [], undefined],
  [{ isDeleted: true }, [{}], 'was deleted, but is stored'],
  [{ isDurable: false }, [{ level: 500 }], 'has the level 500 instead of 50'],
  [{ level: null }, [{}], 'has the level 50 instead of none'],
  [{}, [{ device: 'old' }], 'is stored as old'],
  [{}, [{}, { device: 'old' }], 'is stored twice'],
  [{}, [{ timeMs: 1_000 }], 'is mistimed by -9 s'],
  [{ offsetMs: -9_000 }, [{ timeMs: 1_000 }], undefined],
  [{}, [{}, { n: 2 }], 'is unknown'],
])('the point %j with the rows %j: %s', (change, changes, fault) => {
  const points = new Map([[1, { ...point, ...change }]]);
  const rows = changes.map((each) => ({ ...row, ...each }));
  expect(differences({ points }, rows, 20_000)).toEqual(fault ? [expect.stringContaining(fault)] : []);
});
