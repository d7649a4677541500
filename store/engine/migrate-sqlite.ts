import { existsSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { LatticeError } from '../../core/errors/index.ts';
import { escapeName, quoteString } from '../../core/store-client/index.ts';
import type { Engine, FieldType } from './types.ts';

/*
 * Migrates the first versions' SQLite store (points.db: a table per measurement, a column per field) by rewriting all points and
 * then removing the file. An interrupted migration starts over, which is safe because writes are idempotent.
 */
const BODY_BYTES = 1024 * 1024;

interface Named {
  id: number;
  name: string;
}

/** Resolves with the number of points migrated. Rejects with DATA_LOCKED. */
export async function migrateSqliteRows(dataDir: string, engine: Engine): Promise<number> {
  const file = `${dataDir}/points.db`;
  if (!existsSync(file)) return 0;
  assertUnused(dataDir);
  const db = new DatabaseSync(file);
  let points = 0;
  try {
    for (const database of db.prepare('SELECT id, name FROM database').all() as unknown as Named[]) {
      await engine.createDatabase(database.name);
      for (const policy of policiesOf(db, database.id)) {
        const change = { durationNs: BigInt(policy.duration), isDefault: policy.isDefault === 1 };
        await engine.createPolicy(database.name, policy.name, change);
        for (const body of bodiesOf(db, policy.id)) {
          const request = { database: database.name, policy: policy.name, body, stampUnitNs: 1n, isOld: true };
          points += (await engine.write(request)).stored;
        }
      }
    }
    for (const fence of fencesOf(db)) {
      const database = engine.databases()[0]?.name;
      if (database !== undefined) await engine.write({ database, body: Buffer.alloc(0), stampUnitNs: 1n, fence });
    }
  } finally {
    db.close();
  }
  for (const name of ['points.db', 'points.db-wal', 'points.db-shm', 'lock'])
    rmSync(`${dataDir}/${name}`, { force: true });
  return points;
}

/** Throws DATA_LOCKED if an earlier Lattice version is running, which holds an SQLite lock on this file. */
function assertUnused(dataDir: string): void {
  const db = new DatabaseSync(`${dataDir}/lock`);
  try {
    db.exec('BEGIN EXCLUSIVE');
  } catch (cause) {
    throw new LatticeError('DATA_LOCKED', `Another process is using the store in ${dataDir}.`, { cause });
  } finally {
    db.close();
  }
}

function policiesOf(db: DatabaseSync, database: number) {
  const sql = `SELECT id, name, CAST(duration_ns AS TEXT) duration, is_default isDefault
    FROM policy WHERE database_id = ? ORDER BY id`;
  return db.prepare(sql).all(database) as unknown as (Named & { duration: string; isDefault: number })[];
}

function fencesOf(db: DatabaseSync): { scope: string; token: number }[] {
  const hasFences = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'fence'").get() !== undefined;
  return hasFences ? (db.prepare('SELECT scope, token FROM fence').all() as { scope: string; token: number }[]) : [];
}

/** All points of a policy as line protocol, in bodies of about a megabyte. */
function* bodiesOf(db: DatabaseSync, policy: number): Generator<Buffer> {
  let lines: string[] = [];
  let bytes = 0;
  for (const { id } of db.prepare('SELECT id FROM measurement WHERE policy_id = ?').all(policy) as unknown as Named[]) {
    const fields = db
      .prepare('SELECT id, name, type FROM field WHERE measurement_id = ?')
      .all(id) as unknown as (Named & {
      type: FieldType;
    })[];
    const columns = fields.map((field) => `, f${field.id}`).join('');
    const rows = db.prepare(
      `SELECT key, time${columns} FROM points_${id} JOIN series ON series.id = points_${id}.series`,
    );
    rows.setReadBigInts(true);
    rows.setReturnArrays(true);
    for (const [key, time, ...values] of rows.iterate() as unknown as Iterable<[string, bigint, ...unknown[]]>) {
      const sets = fields.flatMap(({ name, type }, at) =>
        values[at] === null ? [] : [`${escapeName(name)}=${valueText(values[at] as number | bigint | string, type)}`],
      );
      if (sets.length === 0) continue;
      const line = `${key} ${sets.join(',')} ${time}\n`;
      lines.push(line);
      bytes += line.length;
      if (bytes < BODY_BYTES) continue;
      yield Buffer.from(lines.join(''));
      lines = [];
      bytes = 0;
    }
  }
  if (lines.length > 0) yield Buffer.from(lines.join(''));
}

function valueText(value: number | bigint | string, type: FieldType): string {
  switch (type) {
    case 'float':
      return String(value);
    case 'integer':
      return `${value}i`;
    case 'string':
      return quoteString(String(value));
    case 'boolean':
      return value === 0n ? 'f' : 't';
  }
}
