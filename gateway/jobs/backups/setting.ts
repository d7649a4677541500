import { hash } from 'node:crypto';
import { z } from 'zod';
import { allSiteKeys, decryptSecret, encryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { addressOf, isRemoteAddress, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import { type Backups, backupsSchema } from '../../../core/operations/backups.ts';
import type { KeyValue } from '../../cluster/coordination/index.ts';
import { isAutomatic } from './automatic.ts';
import { firstRecoveryKey } from './recovery.ts';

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
  /** Replaced recovery keys, encrypted. */
  earlierKeys: z.string().optional(),
  lacksRoom: z.boolean().optional(),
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

export const secretsOf = (setting: Pick<Setting, 'snapshots'> | undefined, keys: SiteKeyRing) =>
  decryptSecret('backups', setting?.snapshots.secret ?? '', keys) as Secrets | undefined;

/** A remote's secrets, its address, and the input that `lattice backup` and `restore` need for it. Throws BACKUP_FAILED. */
export function remoteOf(setting: Setting, keys: SiteKeyRing) {
  const { login, recoveryKey = '', hostKeys } = secretsOf(setting, keys) ?? {};
  if (!login)
    throw new LatticeError('BACKUP_FAILED', "The remote's saved password cannot be read. Set the remote again.");
  const input = [login.password, recoveryKey, hostKeys ?? ''].join('\n');
  return { login, recoveryKey, hostKeys, address: addressOf(login), input };
}

export function isSameTarget(a: Setting, b: Setting): boolean {
  return (
    a.gateway === b.gateway &&
    a.folder === b.folder &&
    kindOf(a) === kindOf(b) &&
    a.snapshots.secret === b.snapshots.secret
  );
}

/**
 * The recovery key of new backups, and then those of older ones. One that was saved before a site key rotation is not the first: it may
 * have leaked with the old site key, and a new backup contains the new one.
 */
export function recoveryKeysOf(setting: Pick<Setting, 'snapshots'> | undefined, keys: SiteKeyRing): string[] {
  const { siteKey } = keys;
  const present = secretsOf(setting, { siteKey })?.recoveryKey ?? firstRecoveryKey(siteKey);
  const earlier = (decryptSecret('backups', setting?.snapshots.earlierKeys ?? '', keys) ?? []) as string[];
  const saved = secretsOf(setting, keys)?.recoveryKey ?? present;
  return [...new Set([present, saved, ...earlier, ...allSiteKeys(keys).map(firstRecoveryKey)])];
}

/** Gives a restored setting the recovery keys that have replaced its own. Other entries pass unchanged. */
export function withRecoveryKeys<T extends Pick<KeyValue, 'key' | 'value'>>(
  entry: T,
  all: string[],
  keys: SiteKeyRing,
): T {
  const snapshots = entry.key === SNAPSHOTS_KEY && tryParseJson(entry.value, snapshotsSchema);
  if (!snapshots || recoveryKeysOf({ snapshots }, keys)[0] === all[0]) return entry;
  const secret = encryptSecret('backups', { ...secretsOf({ snapshots }, keys), recoveryKey: all[0] }, keys);
  return {
    ...entry,
    value: JSON.stringify({ ...snapshots, secret, earlierKeys: encryptSecret('backups', all, keys) }),
  };
}

/** Whether the entry schedules snapshots in a place that a restored site would share with the original. */
export function schedulesSnapshots({ key, value }: Pick<KeyValue, 'key' | 'value'>): boolean {
  const folder = key === SNAPSHOTS_KEY ? tryParseJson(value, snapshotsSchema)?.folder : undefined;
  return folder !== undefined && !isAutomatic(folder);
}

export const OWNER_KEY = `${KEY}/owner`;

/** What the owner has done about backups, with or without a schedule. */
const ownerSchema = z.object({
  /** The last backup off the site's disk. */
  copyMs: z.number().optional(),
  isCopyDeclined: z.boolean().optional(),
  /** The id of the recovery key on the last sheet. */
  savedKey: z.string().optional(),
  /** The id of the recovery key that the last backup needs, and since when backups do. */
  neededKey: z.object({ id: z.string(), sinceMs: z.number() }).optional(),
});
export type Owner = z.output<typeof ownerSchema>;

export const idOf = (recoveryKey: string): string => hash('sha256', recoveryKey).slice(0, 16);

export const ownerIn = (records: readonly Pick<KeyValue, 'key' | 'value'>[]): Owner =>
  tryParseJson(records.find(({ key }) => key === OWNER_KEY)?.value ?? '', ownerSchema) ?? {};
