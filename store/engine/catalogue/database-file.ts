import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { DatabaseSync, type SQLInputValue } from 'node:sqlite';
import { crc32 } from 'node:zlib';
import { correctBit } from '../../../core/base/bytes/index.ts';
import { LatticeError, messageOf, unsupportedFormat } from '../../../core/base/errors/index.ts';
import {
  checkFileFormat,
  encryptBytes,
  isEncrypted,
  isRefusedData,
  keyFor,
  unknownVersion,
} from '../../../core/base/files/index.ts';
import type { FieldType } from '../types.ts';
import { type CatalogueCopy, readCopy, renewCopy, restoreCopy } from './copy.ts';
import { hasImageCopy, openImage, readImage, writeImage } from './encrypted-image.ts';

/*
 * The catalogue file holds names, ids, the live chunk files and the log position to replay from. One transaction updates them
 * all, so recovery works from either side of a crash.
 */
const SCHEMA = `
  CREATE TABLE database(id INTEGER PRIMARY KEY, name TEXT NOT NULL) STRICT;
  CREATE TABLE policy(
    id INTEGER PRIMARY KEY,
    database_id INTEGER NOT NULL,
    name TEXT NOT NULL,
    duration_ns INTEGER NOT NULL,
    is_default INTEGER NOT NULL
  ) STRICT;
  CREATE TABLE measurement(
    id INTEGER PRIMARY KEY,
    policy_id INTEGER NOT NULL,
    name TEXT NOT NULL,
    next_series INTEGER NOT NULL
  ) STRICT;
  CREATE TABLE field(
    measurement_id INTEGER NOT NULL,
    place INTEGER NOT NULL,
    name TEXT NOT NULL,
    type TEXT NOT NULL CHECK(type IN ('float', 'integer', 'string', 'boolean')),
    PRIMARY KEY(measurement_id, place)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE series(
    measurement_id INTEGER NOT NULL,
    id INTEGER NOT NULL,
    key TEXT NOT NULL,
    PRIMARY KEY(measurement_id, id)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE chunk_file(
    id INTEGER PRIMARY KEY,
    policy_id INTEGER NOT NULL,
    generation INTEGER NOT NULL
  ) STRICT;
  CREATE TABLE deletion(
    id INTEGER PRIMARY KEY,
    measurement_id INTEGER NOT NULL,
    series TEXT NOT NULL,
    from_ns INTEGER NOT NULL,
    to_ns INTEGER NOT NULL,
    generation INTEGER NOT NULL
  ) STRICT;
  CREATE TABLE fence(scope TEXT PRIMARY KEY, token INTEGER NOT NULL) STRICT, WITHOUT ROWID;
  CREATE TABLE state(name TEXT PRIMARY KEY, value INTEGER NOT NULL) STRICT, WITHOUT ROWID;
  CREATE TABLE rollup(measurement_id INTEGER PRIMARY KEY, verified TEXT NOT NULL, pending TEXT NOT NULL) STRICT;
`;
/** The store's format version. Format 3 has the same tables as format 2, but allows more compact forms of minute rollups and chunk data. */
const FORM = 3;
const USER_VERSION_OFFSET = 60;
const SQLITE_IOERR_SHMSIZE = 4874;
/** The key of the change counter in `state`. */
const VERSION = 'version';

const CHANGES = {
  addDatabase: 'INSERT OR REPLACE INTO database VALUES (?, ?)',
  dropDatabase: 'DELETE FROM database WHERE id = ?',
  putPolicy: 'INSERT OR REPLACE INTO policy VALUES (?, ?, ?, ?, ?)',
  dropPolicy: 'DELETE FROM policy WHERE id = ?',
  putMeasurement: 'INSERT OR REPLACE INTO measurement VALUES (?, ?, ?, ?)',
  dropMeasurement: 'DELETE FROM measurement WHERE id = ?',
  addField: 'INSERT OR REPLACE INTO field VALUES (?, ?, ?, ?)',
  dropFields: 'DELETE FROM field WHERE measurement_id = ?',
  addSeries: 'INSERT OR REPLACE INTO series VALUES (?, ?, ?)',
  dropSeries: 'DELETE FROM series WHERE measurement_id = ? AND id = ?',
  dropAllSeries: 'DELETE FROM series WHERE measurement_id = ?',
  addFile: 'INSERT OR REPLACE INTO chunk_file VALUES (?, ?, ?)',
  dropFile: 'DELETE FROM chunk_file WHERE id = ?',
  addDeletion: 'INSERT OR REPLACE INTO deletion VALUES (?, ?, ?, ?, ?, ?)',
  dropDeletion: 'DELETE FROM deletion WHERE id = ?',
  putFence: 'INSERT OR REPLACE INTO fence VALUES (?, ?)',
  dropFences: 'DELETE FROM fence',
  putRollup: 'INSERT OR REPLACE INTO rollup VALUES (?, ?, ?)',
  dropRollup: 'DELETE FROM rollup WHERE measurement_id = ?',
  putState: 'INSERT OR REPLACE INTO state VALUES (?, ?)',
} as const;

export type CatalogueChange =
  | readonly [Exclude<keyof typeof CHANGES, 'addSeries'>, ...SQLInputValue[]]
  | readonly [name: 'addSeries', measurementId: number, firstId: number, keys: string[]];

export interface StoredCatalogue {
  databases: { id: number; name: string }[];
  policies: { id: number; databaseId: number; name: string; durationNs: string; isDefault: number }[];
  measurements: { id: number; policyId: number; name: string; nextSeries: number }[];
  fields: { measurementId: number; name: string; type: FieldType }[];
  series: { measurementId: number; id: number; key: string }[];
  files: { id: number; policyId: number; generation: number }[];
  deletions: { id: number; measurementId: number; series: string; fromNs: string; toNs: string; generation: number }[];
  fences: { scope: string; token: number }[];
  /** `verified` and `pending` are lists of time spans, as JSON. */
  rollups: { measurementId: number; verified: string; pending: string }[];
  state: { name: string; value: number }[];
  format: { version: number }[];
}

const SELECTS: Readonly<Record<keyof StoredCatalogue, string>> = {
  databases: 'SELECT id, name FROM database ORDER BY id',
  policies: `SELECT id, database_id databaseId, name, CAST(duration_ns AS TEXT) durationNs, is_default isDefault
    FROM policy ORDER BY id`,
  measurements: 'SELECT id, policy_id policyId, name, next_series nextSeries FROM measurement ORDER BY id',
  fields: 'SELECT measurement_id measurementId, name, type FROM field ORDER BY measurement_id, place',
  series: 'SELECT measurement_id measurementId, id, key FROM series ORDER BY measurement_id, id',
  files: 'SELECT id, policy_id policyId, generation FROM chunk_file ORDER BY generation',
  deletions: `SELECT id, measurement_id measurementId, series, CAST(from_ns AS TEXT) fromNs, CAST(to_ns AS TEXT) toNs,
    generation FROM deletion ORDER BY id`,
  fences: 'SELECT scope, token FROM fence',
  rollups: 'SELECT measurement_id measurementId, verified, pending FROM rollup',
  state: 'SELECT name, value FROM state',
  format: 'SELECT user_version version FROM pragma_user_version',
};

/** Describes the catalogue's format version if it is unknown. Version 0 is fine: it means that the schema does not exist yet. */
function unknownForm(form: number): string | undefined {
  return form > 0 ? unknownVersion(form, [2, FORM]) : undefined;
}

/** Checks the file and its copy without SQLite, which may write on opening. Rejects with FORMAT_UNSUPPORTED. */
export async function checkCatalogueFormat(path: string): Promise<void> {
  const check = (bytes: Buffer | undefined): string | undefined =>
    bytes?.toString('latin1', 0, 15) === 'SQLite format 3'
      ? unknownForm(bytes.readInt32BE(USER_VERSION_OFFSET))
      : undefined;
  const copy = readCopy(path);
  // A file one bit away from its copy is damaged rather than newer, even if that bit is in the version.
  const isFlipped = (bytes: Buffer): boolean => copy !== undefined && correctBit(bytes, crc32(bytes) ^ copy.crc);
  await checkFileFormat(path, (bytes) => {
    const unknown = check(bytes);
    return unknown === undefined || isFlipped(bytes) ? undefined : unknown;
  });
  if (isEncryptedFile(`${path}.copy`)) await checkFileFormat(`${path}.copy`, check);
  const unknown = check(copy?.bytes);
  if (unknown !== undefined) throw unsupportedFormat(`${path}.copy`, unknown);
}

/** Opens or creates the file. Throws FORMAT_UNSUPPORTED for an unknown format. */
function open(path: string, inMemory?: DatabaseSync, isExclusive = false): DatabaseSync {
  const db = inMemory ?? new DatabaseSync(path);
  try {
    if (isExclusive) db.exec('PRAGMA locking_mode = EXCLUSIVE');
    if (inMemory === undefined)
      db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -2048');
    const form = formOf(db);
    const unknown = unknownForm(form);
    if (unknown !== undefined) throw unsupportedFormat(path, unknown);
    if (form === 0) db.exec(`BEGIN; ${SCHEMA} PRAGMA user_version = ${FORM}; COMMIT`);
    return db;
  } catch (error) {
    db.close();
    // Retries in exclusive mode on a full disk, which has no room for the WAL's shared index; that mode keeps it in memory.
    const isFull = (error as { errcode?: number }).errcode === SQLITE_IOERR_SHMSIZE;
    if (isFull && !isExclusive) return open(path, undefined, true);
    throw error;
  }
}

function formOf(db: DatabaseSync): number {
  return (db.prepare('PRAGMA user_version').get() as { user_version: number }).user_version;
}

/** Whether both the file and its copy are missing. Call before reading, which creates the file. */
export function isCatalogueLost(path: string): boolean {
  const isMade = (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > 0;
  return !isMade && readCopy(path) === undefined && !isEncryptedFile(`${path}.copy`);
}

/** `isRestored` means that a damaged file was restored from its copy. Throws DISK_FAILED if there is no copy. */
export function readCatalogue(path: string, key = keyFor(path)): StoredCatalogue & { isRestored: boolean } {
  if (key === undefined) return readPlainCatalogue(path);
  const image = readImage(path, key);
  try {
    if (image !== undefined && (image.isRestored || !hasImageCopy(path, key))) writeImage(path, key, image.bytes);
  } catch {
    // The disk is full; the next change writes both files.
  }
  return { ...read(path, openImage(image?.bytes)), isRestored: image?.isRestored ?? false };
}

/** Like readCatalogue. If the log has the store's whole history (`isInLog`), an unreadable catalogue is set aside and rebuilt. */
export function readOrResetCatalogue(path: string, isInLog: boolean): ReturnType<typeof readCatalogue> {
  try {
    return readCatalogue(path);
  } catch (cause) {
    if (isRefusedData(cause)) throw cause;
    if (!isInLog || !existsSync(path)) {
      const remedy =
        "Restore the node with `lattice restore`, or move this file's folder away to start with an empty store.";
      throw new LatticeError(
        'DISK_FAILED',
        `${path} cannot be read: ${messageOf(cause).replace(/\.?$/, '.')} ${remedy}`,
        { cause },
      );
    }
    renameSync(path, `${path}.damaged`);
    for (const suffix of ['.copy', '-wal', '-shm']) rmSync(`${path}${suffix}`, { force: true });
    return { ...readCatalogue(path), isRestored: true };
  }
}

/** Encrypts a plain catalogue in an encrypted folder, or finishes an interrupted attempt. */
export function encryptCatalogue(path: string): void {
  const key = keyFor(path);
  if (key === undefined || isCatalogueLost(path)) return;
  const isPlain = !isEncryptedFile(path) && !isEncryptedFile(`${path}.copy`);
  // Reading the plain catalogue checkpoints its WAL, or repairs the file from its copy.
  if (isPlain) readPlainCatalogue(path);
  if (isPlain || (existsSync(`${path}.copy`) && !isEncryptedFile(`${path}.copy`))) {
    const db = isPlain ? open(path) : openImage(readImage(path, key)?.bytes);
    let bytes: Uint8Array;
    try {
      // Throws, before anything is replaced, if this Node.js cannot open an image.
      openImage(undefined).close();
      bytes = db.serialize();
    } finally {
      db.close();
    }
    writeImage(path, key, bytes);
  }
  const damaged = `${path}.damaged`;
  if (existsSync(damaged) && !isEncryptedFile(damaged))
    writeFileSync(damaged, encryptBytes(key, readFileSync(damaged)));
}

function isEncryptedFile(path: string): boolean {
  try {
    return isEncrypted(readFileSync(path));
  } catch {
    return false;
  }
}

export function readPlainCatalogue(path: string): StoredCatalogue & { isRestored: boolean } {
  const copy = readCopy(path);
  const first = copy === undefined || isAsCopied(path, copy) ? undefined : tryRead(path);
  // Keeps a file that is newer than its copy, as after a crash between the two writes. At the same version, they must be
  // identical.
  const isNewer = first !== undefined && copy !== undefined && versionOf(first) > copy.version;
  if (isNewer) {
    renewCopy(path, versionOf(first));
    return { ...first, isRestored: false };
  }
  const isDamaged = copy !== undefined && !isAsCopied(path, copy);
  if (isDamaged) restoreCopy(path, copy);
  const stored = read(path);
  if (copy === undefined) renewCopy(path, versionOf(stored));
  return { ...stored, isRestored: isDamaged };
}

function isAsCopied(path: string, copy: CatalogueCopy): boolean {
  try {
    return !existsSync(`${path}-wal`) && crc32(readFileSync(path)) === copy.crc;
  } catch {
    return false;
  }
}

function versionOf({ state }: StoredCatalogue): number {
  return state.find(({ name }) => name === VERSION)?.value ?? 0;
}

/** Undefined if the file is corrupt. */
function tryRead(path: string): StoredCatalogue | undefined {
  try {
    return read(path);
  } catch {
    // An unknown format version also counts as corruption here, since the format was checked earlier.
    return undefined;
  }
}

function read(path: string, inMemory?: DatabaseSync): StoredCatalogue {
  const db = open(path, inMemory);
  try {
    const [found] = db.prepare('PRAGMA quick_check(1)').all() as { quick_check: string }[];
    if (found?.quick_check !== 'ok') throw new Error(found?.quick_check);
    const tables = Object.entries(SELECTS).map(([name, sql]) => [name, db.prepare(sql).all()]);
    return Object.fromEntries(tables) as StoredCatalogue;
  } finally {
    db.close();
  }
}

/** Raises the catalogue's format version. Call it before writing to the write-ahead log, since that version covers the log's records too. */
export function upgradeCatalogue(path: string, stored: StoredCatalogue): void {
  try {
    if (stored.format[0]?.version !== FORM) changeCatalogue(path, [['putState', VERSION, versionOf(stored)]]);
  } catch {
    // The store must open on a full disk. The next change upgrades the file.
  }
}

/** Commits the changes in one durable transaction, and refreshes the mirror file if possible. If it throws, nothing has changed. */
export function changeCatalogue(path: string, changes: readonly CatalogueChange[]): void {
  if (changes.length === 0) return;
  const key = keyFor(path);
  const copy = key === undefined && !existsSync(`${path}-wal`) ? readCopy(path) : undefined;
  // Repair first, or damage since the last change would reach the copy too.
  if (copy !== undefined && !isAsCopied(path, copy)) readPlainCatalogue(path);
  const db = open(path, key && openImage(readImage(path, key)?.bytes));
  let version: number;
  try {
    const statements = new Map<string, ReturnType<DatabaseSync['prepare']>>();
    db.exec('BEGIN IMMEDIATE');
    if (formOf(db) < FORM) db.exec(`PRAGMA user_version = ${FORM}`);
    version = ((db.prepare('SELECT value FROM state WHERE name = ?').get(VERSION)?.['value'] as number) ?? 0) + 1;
    for (const change of [...changes, ['putState', VERSION, version] as const]) {
      const [name, ...values] = change;
      const statement = statements.getOrInsertComputed(name, () => db.prepare(CHANGES[name]));
      if (change[0] !== 'addSeries') statement.run(...(values as SQLInputValue[]));
      else for (const [at, seriesKey] of change[3].entries()) statement.run(change[1], change[2] + at, seriesKey);
    }
    db.exec('COMMIT');
    if (key !== undefined) writeImage(path, key, db.serialize());
  } finally {
    // Closing rolls back an open transaction and checkpoints the WAL.
    db.close();
  }
  if (key === undefined) renewCopy(path, version);
}
