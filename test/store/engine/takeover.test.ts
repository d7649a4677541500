import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { codeOf } from '../../../core/errors/index.ts';
import type { Engine, FieldValue } from '../../../store/engine/index.ts';
import { tempFolder } from '../servers.ts';
import { contentsOf, LIMITS, type Model, openHere } from './engine-support.ts';

/** The catalogue of early versions: a table per measurement and a column per field. */
const ROWS = `
  CREATE TABLE database(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE) STRICT;
  CREATE TABLE policy(id INTEGER PRIMARY KEY, database_id INTEGER NOT NULL, name TEXT NOT NULL,
    duration_ns INTEGER NOT NULL, is_default INTEGER NOT NULL) STRICT;
  CREATE TABLE measurement(id INTEGER PRIMARY KEY, policy_id INTEGER NOT NULL, name TEXT NOT NULL) STRICT;
  CREATE TABLE field(id INTEGER PRIMARY KEY, measurement_id INTEGER NOT NULL, name TEXT NOT NULL, type TEXT NOT NULL) STRICT;
  CREATE TABLE series(id INTEGER PRIMARY KEY, measurement_id INTEGER NOT NULL, key TEXT NOT NULL) STRICT;
  INSERT INTO database VALUES (1, 'db');
  INSERT INTO policy VALUES (1, 1, 'autogen', 0, 0), (2, 1, 'long', 0, 1);
  INSERT INTO measurement VALUES (1, 2, 'a b');
  INSERT INTO field VALUES (1, 1, 'v', 'float'), (2, 1, 'n', 'integer'), (3, 1, 's x', 'string'), (4, 1, 'on', 'boolean');
  INSERT INTO series VALUES (1, 1, 'a\\ b,t=1'), (2, 1, 'a\\ b,t=2');
  CREATE TABLE points_1(series INTEGER NOT NULL, time INTEGER NOT NULL, f1 REAL, f2 INTEGER, f3 TEXT, f4 INTEGER,
    PRIMARY KEY(series, time)) STRICT, WITHOUT ROWID;
  INSERT INTO points_1 VALUES (1, 1760000000000000001, 2, 9007199254740993, 'say "yes"', 1),
    (1, 1760000000000000002, 0.1, NULL, NULL, 0), (2, -5, NULL, -7, '', NULL);`;
const FENCES = `CREATE TABLE fence(scope TEXT PRIMARY KEY, token INTEGER NOT NULL) STRICT, WITHOUT ROWID;
  INSERT INTO fence VALUES ('home/leader', 7);`;

let folder: ReturnType<typeof tempFolder>;
let engine: Engine | undefined;

beforeEach(() => {
  folder = tempFolder();
});
afterEach(async () => {
  await engine?.close();
  folder.remove();
});

function oldFolder(sql: string): string {
  const dataDir = join(folder.path, 'data');
  mkdirSync(dataDir);
  const db = new DatabaseSync(join(dataDir, 'points.db'));
  db.exec(sql);
  db.close();
  return dataDir;
}

test.each([
  ['with fences', ROWS + FENCES, 7],
  ['from before fences', ROWS, undefined],
])('takes over a folder of rows %s', async (_name, sql, fencedBy) => {
  const dataDir = oldFolder(sql);
  engine = await openHere(dataDir);
  const expected: Model = new Map([
    [
      'a\\ b,t=1',
      new Map<bigint, Record<string, FieldValue>>([
        [1_760_000_000_000_000_001n, { v: 2, n: 9_007_199_254_740_993n, 's x': 'say "yes"', on: true }],
        [1_760_000_000_000_000_002n, { v: 0.1, on: false }],
      ]),
    ],
    ['a\\ b,t=2', new Map<bigint, Record<string, FieldValue>>([[-5n, { n: -7, 's x': '' }]])],
  ]);
  expect(contentsOf(engine)).toEqual(expected);
  expect(engine.database('db')?.defaultPolicy?.name).toBe('long');
  const late = {
    database: 'db',
    body: Buffer.from('m v=1 1'),
    stampUnitNs: 1n,
    fence: { scope: 'home/leader', token: 6 },
  };
  expect((await engine.write(late)).fencedBy).toBe(fencedBy);
  expect(existsSync(join(dataDir, 'points.db'))).toBe(false);
  await engine.close();
  engine = await openHere(dataDir);
  expect(contentsOf(engine).get('a\\ b,t=1')).toEqual(expected.get('a\\ b,t=1'));
});

test('takes over all points, whatever the limits are by now', async () => {
  const limits = { ...LIMITS, seriesMax: 1, newSeriesPerHourMax: 1, fieldsPerMeasurementMax: 1 };
  engine = await openHere(oldFolder(ROWS), { limits });
  expect([...contentsOf(engine)].map(([key, points]) => [key, points.size])).toEqual([
    ['a\\ b,t=1', 2],
    ['a\\ b,t=2', 1],
  ]);
});

test('leaves a folder alone that an earlier version still uses', async () => {
  const dataDir = oldFolder(ROWS);
  const lock = new DatabaseSync(join(dataDir, 'lock'));
  lock.exec('PRAGMA journal_mode = DELETE; BEGIN EXCLUSIVE');
  expect(codeOf(await openHere(dataDir).catch((error) => error))).toBe('DATA_LOCKED');
  lock.close();
  engine = await openHere(dataDir);
  expect(contentsOf(engine).size).toBe(2);
});
