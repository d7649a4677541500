import { join, normalize } from 'node:path';
import { encryptSecret, type SiteKeyRing } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, DAY_MS } from '../../../core/base/time/index.ts';
import { addressOf, isRemoteAddress, parseAddress } from '../../../core/operations/backup-remote.ts';
import type { BackupsChange } from '../../../core/operations/backups.ts';
import { AUTOMATIC_FOLDER, isAutomatic } from './automatic.ts';
import { lacksDrive } from './drives.ts';
import { checkFolder } from './files.ts';
import { testRemote } from './rclone.ts';
import { firstRecoveryKey, newRecoveryKey, readRecoveryKey, sheetOf } from './recovery.ts';
import { kindOf, recoveryKeysOf, type Secrets, type Setting, secretsOf } from './setting.ts';

const sheetText = (secrets?: Secrets) =>
  secrets?.login && JSON.stringify(sheetOf('', secrets.login, secrets.recoveryKey, secrets.hostKeys));

/**
 * Validates and tests the backup destination in `change`, and returns the settings to save. `place` is undefined if the change neither
 * chooses a destination nor resumes backups, in which case the same gateway keeps making them. Throws USAGE.
 */
export async function changeDestination(
  old: Setting | undefined,
  change: BackupsChange,
  { meshDir, keys, clock, hasDefault }: { clock: Clock; meshDir: string; keys: SiteKeyRing; hasDefault?: boolean },
): Promise<{ place?: Pick<Setting, 'folder' | 'isMounted'> | undefined; snapshots: Setting['snapshots'] }> {
  const { remote, resume, newKey } = change;
  // An unchanged folder is not normalized: `adoptBackups` sends a remote's address back in this field, and its `//` must survive.
  const given = change.folder === old?.folder ? change.folder : change.folder && normalize(change.folder);
  const own = join(meshDir, hasDefault && change.kind !== 'files' ? AUTOMATIC_FOLDER : 'backups');
  const folder = remote ? addressOf(remote) : (given ?? (old && !isAutomatic(old.folder) ? old.folder : own));
  const isRemote = isRemoteAddress(folder);
  const kind = change.kind ?? (old && !isRemote ? kindOf(old) : 'snapshots');
  // Checks that the address can be parsed again once it has been saved.
  if (remote && folder.length > 1_024) throw new LatticeError('USAGE', 'The address is too long.');
  if (remote) parseAddress(folder);
  if (remote && given) throw new LatticeError('USAGE', 'Give a folder or a remote, not both.');
  if (isRemote && kind === 'files') throw new LatticeError('USAGE', 'A remote holds only snapshots.');
  if ((resume || (newKey && !remote)) && !old) throw new LatticeError('USAGE', 'No backups are scheduled.');

  const snapshots = { ...old?.snapshots, folder: kind === 'snapshots' ? folder : undefined };
  if (change.keep || folder !== old?.folder) snapshots.adoptsKeep = change.keep === undefined;
  const saved = secretsOf(old, keys);
  const predatesRotation = saved && !(resume && isRemote) && !secretsOf(old, { siteKey: keys.siteKey });
  if (saved || newKey) snapshots.earlierKeys = encryptSecret('backups', recoveryKeysOf(old, keys), keys);
  if (remote || newKey) {
    const recoveryKey =
      newKey || predatesRotation ? newRecoveryKey() : (saved?.recoveryKey ?? firstRecoveryKey(keys.siteKey));
    const tested = remote && { login: remote, hostKeys: await testRemote(remote, readRecoveryKey(recoveryKey)) };
    snapshots.secret = encryptSecret('backups', { ...(isRemote && saved), ...tested, recoveryKey }, keys);
    snapshots.needsSheet ||= sheetText(saved) !== sheetText({ ...saved, ...tested, recoveryKey }) || undefined;
    if (!saved?.login) snapshots.sheetDueMs = clock.wallMs() + DAY_MS;
    else if (snapshots.needsSheet && !old?.snapshots.needsSheet) snapshots.sheetDueMs = 0;
  } else if (predatesRotation && !isRemote) snapshots.secret = undefined;
  else if (saved?.login && !isRemote)
    snapshots.secret = encryptSecret('backups', { recoveryKey: saved.recoveryKey }, keys);
  else if (saved && resume) snapshots.secret = encryptSecret('backups', saved, keys);
  // Backups that a restore has paused stay paused, unless the change gives a destination, `resume`, or a new key for a remote. A new key
  // gets its own folder on the remote, so a restored copy of the site cannot overwrite the original site's backups.
  if (old?.folder === folder && !(remote || given || resume || (newKey && isRemote))) return { snapshots };
  const { isMounted, isDrive } = isRemote
    ? { isMounted: false, isDrive: false }
    : await checkFolder(folder, meshDir, old);
  // Refuses an empty mount point that a desktop has left under /media. Under /mnt, the user may really mean a plain folder.
  if (folder !== old?.folder && /^(\/run)?\/media\//.test(folder) && (await lacksDrive(folder)))
    throw new LatticeError('USAGE', `Cannot use the folder ${folder}: its disk is not mounted.`);
  return {
    place: { folder, isMounted },
    snapshots: { ...snapshots, drive: isDrive ? folder : undefined, isRestored: undefined },
  };
}
