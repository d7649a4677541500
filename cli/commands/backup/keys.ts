import { type EncryptionKey, keyFor, readKeyFile } from '../../../core/files/index.ts';
import { type Endpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { externalStoreOf } from '../../../server/backup/site-records.ts';
import { engineAdvice } from '../../clients/external-store.ts';

export interface KeyOptions {
  data: string;
  encryptionKeyFile?: string;
  unencrypted?: boolean;
}

export function keyToWrite({ data, encryptionKeyFile, unencrypted }: KeyOptions): EncryptionKey | undefined {
  if (encryptionKeyFile !== undefined) return readKeyFile(encryptionKeyFile);
  return unencrypted ? undefined : keyFor(data);
}

export function adviceFor(kind: 'file' | 'snapshot', endpoints: Endpoints, key: EncryptionKey | undefined): string {
  const external = externalStoreOf(endpoints);
  const advice =
    key === undefined
      ? `The ${kind} is not encrypted and holds the site key; keep it private.`
      : `The ${kind} is encrypted; restoring it needs the key in ${key.file}.`;
  const readings = external
    ? `It has no readings: back up ${storeTitle(external)} too. ${engineAdvice(external, 'backup')}\n`
    : '';
  return readings + advice;
}
