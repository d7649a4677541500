import { type EncryptionKey, keyFor, readKeyFile } from '../../../core/files/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { type Endpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { isOffDisk, readRecoveryKey } from '../../../gateway/jobs/backups/index.ts';
import { atAnyGateway, externalStoreOf } from '../../../server/backup/site-records.ts';
import { isContext } from '../../clients/contexts.ts';
import { engineAdvice } from '../../clients/external-store.ts';

export interface KeyOptions {
  data: string;
  encryptionKeyFile?: string;
  unencrypted?: boolean;
}

export interface Protection {
  /** Encrypts the whole backup. */
  key?: EncryptionKey | undefined;
  /** Encrypts all but the readings. */
  sealKey?: EncryptionKey | undefined;
  /** One of the two is the recovery key. */
  needsKey?: boolean;
  isKeySaved?: boolean | undefined;
  /** The site's data folder is encrypted, so a restored one must be too. */
  isEncrypted?: boolean | undefined;
}

export function keyToWrite({ data, encryptionKeyFile, unencrypted }: KeyOptions): EncryptionKey | undefined {
  if (encryptionKeyFile !== undefined) return readKeyFile(encryptionKeyFile);
  return unencrypted ? undefined : keyFor(data);
}

export const siteKeys = (endpoints: Endpoints) =>
  atAnyGateway(endpoints, (at) => callGateways(endpoints, BACKUPS.keys, { at }));

/** Without a key file, the recovery key encrypts the secrets, and the readings too if the site encrypts them. */
export async function protectionOf(options: KeyOptions, endpoints: Endpoints): Promise<Protection> {
  const key = keyToWrite(options);
  if (options.unencrypted) return {};
  if (key) return { key, isEncrypted: keyFor(options.data) !== undefined };
  const { recoveryKeys, isSaved, isEncrypted } = await siteKeys(endpoints);
  const recoveryKey = readRecoveryKey(recoveryKeys[0] as string);
  return { [isEncrypted ? 'key' : 'sealKey']: recoveryKey, needsKey: true, isKeySaved: isSaved, isEncrypted };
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

export function adviceFor(kind: 'file' | 'snapshot', endpoints: Endpoints, protection: Protection): string {
  const [external, { key, needsKey, isKeySaved }] = [externalStoreOf(endpoints), protection];
  let advice = `The ${kind} is not encrypted and holds the site key; keep it private.`;
  if (key) advice = `The ${kind} is encrypted; restoring it needs the key in ${key.file}.`;
  else if (needsKey) advice = `All but the readings is encrypted; restoring the ${kind} needs the recovery key.`;
  if (needsKey && !isKeySaved) advice += ' Print it now: lattice backups --sheet';
  const readings = external
    ? `It has no readings: back up ${storeTitle(external)} too. ${engineAdvice(external, 'backup')}\n`
    : '';
  return readings + advice;
}
