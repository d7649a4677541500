import { gunzipSync, gzipSync } from 'node:zlib';
import { LatticeError } from '../../core/errors/index.ts';
import type { EncryptionKey } from '../../core/files/index.ts';
import type { BackupRecord } from './archive.ts';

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
export function unsealed({ keyId, data }: { keyId: string; data: string }, keys: readonly EncryptionKey[]) {
  const key = keys.find(({ id }) => id.toString('hex') === keyId);
  if (key === undefined) return undefined;
  const zipped = key.decrypt(Buffer.from(data, 'base64'), CONTEXT);
  if (!zipped) throw new LatticeError('BACKUP_DAMAGED', "The backup's secrets were changed. Nothing was restored.");
  return gunzipSync(zipped).toString().trimEnd().split('\n');
}
