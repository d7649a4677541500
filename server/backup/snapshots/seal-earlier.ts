import { allSiteKeys } from '../../../core/auth/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import { copyState } from './copy.ts';
import { idOf } from './holds.ts';
import { MANIFEST_VERSION, type Manifest } from './manifest.ts';
import { SnapshotReader } from './reader.ts';
import type { Repository } from './repository.ts';
import { loginsOfBackup } from './revocations.ts';

/**
 * Replaces each snapshot of `newest`'s site whose secrets are readable with a sealed one. The copy is read back before the original goes.
 * Resolves with a warning for each that stays readable.
 */
export async function sealEarlier(repository: Repository, newest: Manifest, key: EncryptionKey): Promise<string[]> {
  const readerOf = (one: Manifest) => new SnapshotReader(repository, one, {});
  const siteKeysOf = async (one: Manifest): Promise<string[]> =>
    (await loginsOfBackup(readerOf(one).records([key]))).flatMap(({ secrets }) => allSiteKeys(secrets));

  /** A site's id changes with its certificate. But a reinstallation has the same origin, and its key must not lock the lost site's backups. */
  async function isOwn(old: Manifest): Promise<boolean> {
    if (old.siteId === newest.siteId) return true;
    return old.origin === newest.origin && (await siteKeysOf(newest)).includes((await siteKeysOf(old))[0] ?? '');
  }

  async function seal(old: Manifest): Promise<void> {
    // An interrupted run may have left a copy, which may be damaged or have a key that was replaced since.
    const leftOver = repository.snapshots.filter((one) => one.isSealed && idOf(one) === idOf(old));
    const state = await copyState(repository, readerOf(old).storedRecords(), key);
    const copy: Manifest = { ...old, ...state, version: MANIFEST_VERSION };
    for await (const _record of readerOf(copy).storedRecords());
    await repository.commit(copy);
    await repository.prune([old, ...leftOver]);
  }

  const warnings: string[] = [];
  for (const old of repository.snapshots.filter(
    (one) => !one.isSealed && one.state.every((ref) => repository.has(ref)),
  ))
    try {
      if (await isOwn(old)) await seal(old);
    } catch (error) {
      warnings.push(`snapshot ${old.number} still holds readable secrets: ${messageOf(error)}`);
    }
  return warnings;
}
