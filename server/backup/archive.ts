import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { pipeline } from 'node:stream';
import { setFlagsFromString } from 'node:v8';
import { createGunzip, createGzip, gunzipSync, gzipSync } from 'node:zlib';
import { z } from 'zod';
import { splitLines, tryParseJson } from '../../core/base/bytes/index.ts';
import { codeOf, errnoOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import {
  decryptStream,
  type EncryptionKey,
  encryptStream,
  isRefusedData,
  writeFileAtomic,
} from '../../core/base/files/index.ts';
import type { SpaceGuard } from '../../core/site/local-mesh/index.ts';
import { snapshotRecordSchema } from '../../gateway/admin/index.ts';
import { migratedEntries } from '../../migrations/kv.ts';
import { readMedium } from './medium.ts';

/* A backup is gzipped NDJSON: a format line, the records, and a line with the SHA-256 of all lines before it. It may be encrypted as a whole. */
const FORMAT = { format: 'lattice-backup', version: 3 } as const;
/** Versions 1 and 2 have no sealed records, and the accounts and KV records of version 1 need migrations. */
const VERSIONS_READ: readonly number[] = [1, 2, FORMAT.version];
/** Chunks are large, because each one costs a round trip to zlib's thread. */
const CHUNKS = { chunkSize: 256 * 1024 };

export const recordSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('site'),
    site: z.string(),
    createdAt: z.string(),
    externalStore: z.string().optional(),
    hasNodes: z.boolean().optional(),
    /** Whether the original data folder was encrypted. A snapshot stores this field and `missing` in its manifest instead. */
    wasEncrypted: z.boolean().optional(),
    missing: z.array(z.string()).optional(),
  }),
  ...snapshotRecordSchema.options,
  /** Encrypted records; see `sealed`. The chunks of an artifact share none with other records. */
  z.object({ type: z.literal('sealed'), keyId: z.string(), artifact: z.string().optional(), data: z.string() }),
  z.object({
    type: z.literal('database'),
    name: z.string(),
    policies: z.array(z.object({ name: z.string(), durationS: z.int().min(0), isDefault: z.boolean() })),
  }),
  /** `text` holds the points in InfluxDB line protocol. */
  z.object({ type: z.literal('points'), database: z.string(), policy: z.string().optional(), text: z.string() }),
]);
export type BackupRecord = z.infer<typeof recordSchema>;

/** Passes the records on while the disk has room. */
export async function* whileRoom(
  records: AsyncIterable<BackupRecord>,
  guard: SpaceGuard,
): AsyncGenerator<BackupRecord> {
  for await (const record of records) {
    await guard(record.type === 'points' ? record.text.length : 0);
    yield record;
  }
}

/** The file appears only when it is complete and durable. */
export function writeArchive(file: string, records: AsyncIterable<BackupRecord>, key?: EncryptionKey): Promise<void> {
  const compressed = archiveOf(records);
  return writeFileAtomic(file, key === undefined ? compressed : encryptStream(key, compressed));
}

export function archiveOf(records: AsyncIterable<BackupRecord>): AsyncIterable<Buffer> {
  async function* lines(): AsyncGenerator<string> {
    const hash = createHash('sha256');
    const line = (value: object): string => {
      const text = `${JSON.stringify(value)}\n`;
      hash.update(text);
      return text;
    };
    yield line(FORMAT);
    for await (const record of records) yield line(record);
    yield `${JSON.stringify({ sha256: hash.digest('hex') })}\n`;
  }
  // The callback can ignore errors, because pipeline() also passes them to the returned stream.
  return pipeline(lines, createGzip(CHUNKS), () => {});
}

/** The records are verified only once the iteration ends. Throws BACKUP_DAMAGED, FORMAT_UNSUPPORTED, USAGE for an unreadable file, and for a wrong or missing key. */
export function readArchive(
  file: string,
  keyOf: () => EncryptionKey | undefined = () => undefined,
  recoveryKeys: readonly EncryptionKey[] = [],
): AsyncGenerator<BackupRecord> {
  return migratedRecords(opened(storedRecords(file, keyOf), recoveryKeys));
}

/** Replaces each sealed record that one of the keys opens with its contents. */
export async function* opened(
  records: AsyncIterable<BackupRecord>,
  keys: readonly EncryptionKey[],
): AsyncGenerator<BackupRecord> {
  for await (const record of records) {
    const lines = record.type === 'sealed' ? unsealed(record, keys) : undefined;
    if (lines === undefined) yield record;
    else for (const line of lines) yield recordSchema.parse(JSON.parse(line));
  }
}

/** Passes a backup's records on, with its KV records in today's form. Those wait until all are read, since a migration may need two. */
export async function* migratedRecords(records: AsyncIterable<BackupRecord>): AsyncGenerator<BackupRecord> {
  const keys: Extract<BackupRecord, { type: 'key' }>[] = [];
  for await (const record of records) {
    // The store's records come last, and a caller may stop at them.
    if (record.type === 'database') yield* migratedEntries(keys.splice(0));
    if (record.type === 'key') keys.push(record);
    else yield record;
  }
  yield* migratedEntries(keys);
}

async function* storedRecords(file: string, keyOf: () => EncryptionKey | undefined): AsyncGenerator<BackupRecord> {
  // Lets the heap grow faster. With the launcher's small heap, every few records would cause a full garbage collection.
  setFlagsFromString('--heap-growing-percent=200');
  const hash = createHash('sha256');
  let version: number | undefined;
  let isComplete = false;
  for await (const line of linesOf(file, keyOf)) {
    if (version === undefined) {
      version = tryParseJson(line, z.object({ format: z.literal(FORMAT.format), version: z.number() }))?.version;
      if (version === undefined) throw damaged(file, 'it has no backup header');
    } else if (VERSIONS_READ.includes(version)) {
      const record = tryParseJson(line, recordSchema);
      isComplete = record === undefined && line === JSON.stringify({ sha256: hash.copy().digest('hex') });
      if (record !== undefined) yield record;
      else if (!isComplete) throw damaged(file, 'a record or the checksum is invalid');
    }
    hash.update(`${line}\n`);
  }
  // Reported after gzip's checksum, so that corruption is not mistaken for a later version.
  if (version !== undefined && !VERSIONS_READ.includes(version)) {
    throw new LatticeError(
      'FORMAT_UNSUPPORTED',
      `${file} has version ${version} (supported: ${VERSIONS_READ.join(', ')}).`,
    );
  }
  if (!isComplete) throw damaged(file, 'it is truncated');
}

async function* linesOf(file: string, keyOf: () => EncryptionKey | undefined): AsyncGenerator<string> {
  try {
    const bytes = statSync(file).isFile() ? readMedium(file) : createReadStream(file);
    yield* splitLines(pipeline(decryptStream(bytes, keyOf, file), createGunzip(CHUNKS), () => {}));
  } catch (cause) {
    if (isRefusedData(cause)) throw cause;
    if (codeOf(cause) === 'DATA_DAMAGED')
      throw damaged(file, 'it failed authentication, so it was truncated or changed');
    if (errnoOf(cause)?.startsWith('Z_')) throw damaged(file, messageOf(cause));
    throw new LatticeError('USAGE', `Cannot read the backup file ${file}: ${messageOf(cause)}.`, { cause });
  }
}

function damaged(file: string, reason: string): LatticeError {
  return new LatticeError(
    'BACKUP_DAMAGED',
    `${file} is damaged or is not a Lattice backup: ${reason}. Nothing was changed.`,
  );
}

/*
 * Sealing encrypts all records of a backup but the site's name and its readings with the recovery key. So the backup alone gives no
 * access, and a lost key costs no readings. Equal records give equal bytes, so that snapshots can share an artifact.
 */
const CONTEXT = Buffer.from('lattice-sealed-records');

const READABLE: readonly BackupRecord['type'][] = ['site', 'database', 'points'];

const CHARACTERS_MAX = 4 * 1024 * 1024;

export const artifactOf = (record: BackupRecord): string | undefined =>
  record.type === 'chunk' || record.type === 'sealed' ? record.artifact : undefined;

/** Without a key, the records pass unchanged. */
export async function* sealed(
  records: AsyncIterable<BackupRecord>,
  key: EncryptionKey | undefined,
): AsyncGenerator<BackupRecord> {
  if (key === undefined) return yield* records;
  let [text, artifact] = ['', undefined as string | undefined];
  const take = (): BackupRecord => {
    const data = key.encryptRepeatably(gzipSync(text), CONTEXT).toString('base64');
    text = '';
    return { type: 'sealed', keyId: key.id.toString('hex'), artifact, data };
  };
  for await (const record of records) {
    const isReadable = READABLE.includes(record.type);
    if (text && (isReadable || artifactOf(record) !== artifact || text.length >= CHARACTERS_MAX)) yield take();
    artifact = artifactOf(record);
    if (isReadable) yield record;
    else text += `${JSON.stringify(record)}\n`;
  }
  if (text) yield take();
}

/** The id of the key that a backup is sealed with. Reads only its first records. */
export async function sealKeyIdOf(records: AsyncIterable<BackupRecord>): Promise<string | undefined> {
  for await (const record of records)
    if (record.type !== 'site') return record.type === 'sealed' ? record.keyId : undefined;
  return undefined;
}

/** The JSON of the records in a sealed one. Undefined if none of the keys is its own. Throws BACKUP_DAMAGED. */
function unsealed({ keyId, data }: { keyId: string; data: string }, keys: readonly EncryptionKey[]) {
  const key = keys.find(({ id }) => id.toString('hex') === keyId);
  if (key === undefined) return undefined;
  const zipped = key.decrypt(Buffer.from(data, 'base64'), CONTEXT);
  if (!zipped) throw new LatticeError('BACKUP_DAMAGED', "The backup's secrets were changed. Nothing was restored.");
  return gunzipSync(zipped).toString().trimEnd().split('\n');
}
