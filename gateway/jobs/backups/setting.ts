import { z } from 'zod';
import { decryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { isRemoteAddress, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import { type Backups, backupsSchema } from '../../../core/operations/backups.ts';
import type { KeyValue } from '../../cluster/coordination/index.ts';

export const KEY = 'lattice/backups';
/** KEY holds the record that the API shows. This key holds the rest, including the secrets. */
export const SNAPSHOTS_KEY = `${KEY}/snapshots`;

const snapshotsSchema = z.looseObject({
  /** The destination for which incremental snapshots were chosen. Scheduled backups to any other local folder are full backup files. */
  folder: z.string().optional(),
  /** The folder, if it was a mount point when it was chosen. */
  drive: z.string().optional(),
  /** `Secrets`, encrypted. */
  secret: z.string().optional(),
  needsSheet: z.boolean().optional(),
  /** When `needsSheet` becomes a problem. */
  sheetDueMs: z.number().optional(),
  /** The destination was chosen without `keep`, so its first run takes the folder's own if that is higher. */
  adoptsKeep: z.boolean().optional(),
  isRestored: z.boolean().optional(),
  /** The part of `error` that an owner reads. */
  cause: z.string().optional(),
});
export type Setting = Backups & { snapshots: z.output<typeof snapshotsSchema> };

/**
 * `login` is encrypted as a whole, so that nobody can change only its host and have the password sent to another server. The recovery key
 * is kept when the destination changes.
 */
export interface Secrets {
  recoveryKey: string;
  login?: RemoteLogin | undefined;
  hostKeys?: string | undefined;
}

export function settingIn(records: readonly Pick<KeyValue, 'key' | 'value'>[]): Setting | undefined {
  const textOf = (name: string): string => records.find(({ key }) => key === name)?.value ?? '';
  const backups = tryParseJson(textOf(KEY), backupsSchema.strip());
  return backups && { ...backups, snapshots: tryParseJson(textOf(SNAPSHOTS_KEY), snapshotsSchema) ?? {} };
}

export const kindOf = ({ folder, snapshots }: Setting): 'snapshots' | 'files' =>
  snapshots.folder === folder || isRemoteAddress(folder) ? 'snapshots' : 'files';

export const keepOption = ({ keep, snapshots }: Setting): string[] =>
  snapshots.adoptsKeep ? [] : ['--keep', String(keep)];

export const secretsOf = (setting: Setting | undefined, keys: SiteKeyRing) =>
  decryptSecret('backups', setting?.snapshots.secret ?? '', keys) as Secrets | undefined;

export const schedulesSnapshots = ({ key, value }: Pick<KeyValue, 'key' | 'value'>): boolean =>
  key === SNAPSHOTS_KEY && tryParseJson(value, snapshotsSchema)?.folder !== undefined;
