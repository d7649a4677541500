import { gunzipSync, gzipSync } from 'node:zlib';
import { z } from 'zod';
import { accountRecordSchema, allSiteKeys, keyIdOf } from '../../../core/auth/index.ts';
import { decryptBytes, type EncryptionKey, encryptBytes } from '../../../core/base/files/index.ts';
import { secretsSchema } from '../../../core/site/local-mesh/index.ts';

/*
 * A site keeps the present state of its logins beside its backups, in one small file that it replaces at every change. A restore takes
 * from it what was revoked after the backup. The file is gzipped JSON, encrypted with the key that the backups' secrets need.
 */
const loginsSchema = z.object({
  version: z.literal(1),
  atMs: z.number(),
  secrets: secretsSchema,
  /** The present one first. The others open older backups. */
  recoveryKeys: z.array(z.string()),
  accounts: z.array(z.tuple([z.string(), accountRecordSchema])),
  lockOuts: z.array(z.tuple([z.string(), z.number()])),
  /** The ids of the board links and connected sites that have access. */
  grants: z.array(z.string()),
});
export type Logins = z.output<typeof loginsSchema>;

const SUFFIX = '.revocations';

/** Begins the name of each file that this key encrypts in a backup's folder. */
export const prefixOf = (key: EncryptionKey | undefined): string => key?.id.toString('hex', 0, 4) ?? 'plain';
export const isRevocationFile = (name: string): boolean => name.endsWith(SUFFIX);

/** The name includes the id of the site's first key, so that sites can share a folder. */
export function encodeLogins(logins: Logins, key: EncryptionKey | undefined): [name: string, bytes: Buffer] {
  const [site, zipped] = [keyIdOf(allSiteKeys(logins.secrets).at(-1) as string), gzipSync(JSON.stringify(logins))];
  return [`${prefixOf(key)}-${site}${SUFFIX}`, key ? encryptBytes(key, zipped) : zipped];
}

/** Undefined if the file is damaged, or has another key. */
export function decodeLogins(bytes: Buffer, key: EncryptionKey | undefined): Logins | undefined {
  try {
    return loginsSchema.parse(JSON.parse(gunzipSync(key ? decryptBytes(bytes, () => key, '') : bytes).toString()));
  } catch {
    return undefined;
  }
}
