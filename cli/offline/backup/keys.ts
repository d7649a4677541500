import { io } from '../../../core/base/command/io.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { type EncryptionKey, keyFor, readKeyFile } from '../../../core/base/files/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { type Endpoints, storeTitle } from '../../../core/site/local-mesh/index.ts';
import { isOffDisk, readRecoveryKey } from '../../../gateway/jobs/backups/index.ts';
import { atAnyGateway, externalStoreOf } from '../../../server/backup/site-records.ts';
import { engineAdvice } from '../../clients/external-store.ts';
import { saveKey, siteKeys } from '../restore/saved-keys.ts';

export interface KeyOptions {
  data: string;
  encryptionKeyFile?: string;
  unencrypted?: boolean;
  savedKey?: boolean;
}

export interface Protection {
  /** Encrypts the whole backup. */
  key?: EncryptionKey | undefined;
  /** Encrypts all but the readings. */
  sealKey?: EncryptionKey | undefined;
  /** One of the two is the recovery key. */
  needsKey?: boolean;
  /** The owner has fetched the sheet with that key. */
  hasSheet?: boolean | undefined;
  /** Where this user's `restore` finds that key. */
  savedKeyFile?: string | undefined;
  /** The site's data folder is encrypted, so a restored one must be too. */
  isEncrypted?: boolean | undefined;
}

export function keyToWrite({ data, encryptionKeyFile, unencrypted }: KeyOptions): EncryptionKey | undefined {
  if (encryptionKeyFile !== undefined) return readKeyFile(encryptionKeyFile);
  return unencrypted ? undefined : keyFor(data);
}

/**
 * Without a key file, the recovery key encrypts the secrets, and the readings too if the site encrypts them. The user gets that key before
 * anything needs it. `folder` exists, on the backup's drive.
 */
export async function protectionOf(options: KeyOptions, endpoints: Endpoints, folder: string): Promise<Protection> {
  const key = keyToWrite(options);
  if (options.unencrypted) return {};
  if (key) return { key, isEncrypted: keyFor(options.data) !== undefined };
  const { recoveryKeys, isSaved, isEncrypted } = await siteKeys(endpoints);
  const [text, { stderr }] = [recoveryKeys[0] as string, io()];
  if (!isSaved && stderr.isTTY) stderr.write(`Recovery key: ${text}\nKeep it apart from the backup, which needs it.\n`);
  const shared = { needsKey: true, hasSheet: isSaved, isEncrypted };
  // A readable copy of the key would undo the site's encryption at rest.
  if (isEncrypted) return { key: readRecoveryKey(text), ...shared };
  const warn = (error: unknown): undefined =>
    void stderr.write(`Warning: the recovery key was not saved (${messageOf(error)}), so a restore needs the sheet.\n`);
  const savedKeyFile = options.savedKey ? await saveKey(text, folder, options.data).catch(warn) : undefined;
  return { sealKey: readRecoveryKey(text), savedKeyFile, ...shared };
}

/** Tells the site of a backup in a folder, or without one, on a server. */
export async function reportBackup(
  endpoints: Endpoints,
  data: string,
  { needsKey = false }: Protection,
  folder?: string,
) {
  const body = {
    needsKey,
    isOffDisk: !folder || isContext(data) || (await isOffDisk(folder, data).catch(() => false)),
  };
  if (needsKey || body.isOffDisk)
    await atAnyGateway(endpoints, (at) => callGateways(endpoints, BACKUPS.made, { at, body })).catch(() => {});
}

/** The part of the JSON result that says which key a restore needs. */
export const keyFacts = ({ key, needsKey = false, savedKeyFile }: Protection) => ({
  encrypted: key !== undefined,
  needsRecoveryKey: needsKey,
  savedKeyFile,
});

export function adviceFor(kind: 'file' | 'snapshot', endpoints: Endpoints, protection: Protection): string {
  const [external, { key, needsKey, hasSheet, savedKeyFile }] = [externalStoreOf(endpoints), protection];
  let advice = `The ${kind} is not encrypted and holds the site key; keep it private.`;
  if (key)
    advice = `The ${kind} is encrypted; restoring it needs the ${needsKey ? 'recovery key' : `key in ${key.file}`}.`;
  else if (needsKey) advice = `All but the readings is encrypted; restoring the ${kind} needs the recovery key.`;
  if (needsKey && !hasSheet) advice += ' Print it now: lattice backups --sheet';
  if (savedKeyFile) advice += `\nFor a restore by you on this machine, the key is saved in ${savedKeyFile}.`;
  const readings = external
    ? `It has no readings: back up ${storeTitle(external)} too. ${engineAdvice(external, 'backup')}\n`
    : '';
  return readings + advice;
}
