import { io } from '../../../core/base/command/io.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type EncryptionKey, missingKey, wrongKey } from '../../../core/base/files/index.ts';
import { isRemoteAddress } from '../../../core/operations/backup-remote.ts';
import { prefixOf } from '../../../gateway/jobs/backups/index.ts';
import type { Manifest } from './manifest.ts';
import { keysIn, Repository } from './repository.ts';
import type { Target } from './target.ts';

/** Opens a repository for reading. Rejects with USAGE if there is none, and for a wrong or missing key. */
export async function openRepository(target: Target, key: EncryptionKey | undefined): Promise<Repository> {
  const keys = keysIn((await target.list()).keys());
  const newerFolders = (await target.newerFolders?.()) ?? [];
  if (newerFolders.length > 0)
    io().stderr.write(
      `Warning: newer snapshots may be in the folder ${newerFolders.join(' or ')}, which has another recovery key. Unless that is another site's, this sheet is out of date; use the newest one.\n`,
    );
  const hint = isRemoteAddress(target.title)
    ? ' of this recovery key. Use the address and the key of your newest sheet'
    : '. If a subfolder has them, give that';
  if (keys.size === 0) throw new LatticeError('USAGE', `${target.title} holds no snapshots${hint}.`);
  if (!keys.has(prefixOf(key))) throw key ? wrongKey(key, target.title) : missingKey(target.title);
  if (keys.size > 1)
    io().stderr.write(`Warning: ${target.title} also holds snapshots of another key, which may be newer.\n`);
  return Object.assign(new Repository(target, key), { newerFolders }).load();
}

/** Returns the snapshot with this number. Without a number, returns the newest, and throws if that could be the wrong choice. */
export function chooseSnapshot({ snapshots, unreadable, target }: Repository, number: number | undefined): Manifest {
  const remedy = 'See the snapshots with --list, and choose one with --snapshot.';
  if (snapshots.length === 0 || (number === undefined && unreadable.length > 0))
    throw new LatticeError('BACKUP_DAMAGED', `A snapshot in ${target.title} is unreadable, and may be the newest.`, {
      remedy,
    });
  if (number === undefined && new Set(snapshots.map(({ siteId }) => siteId)).size > 1)
    throw new LatticeError('USAGE', `${target.title} holds snapshots of several sites.`, { remedy });
  const chosen = snapshots.find((one) => one.number === (number ?? one.number));
  if (chosen === undefined) throw new LatticeError('USAGE', `${target.title} has no snapshot ${number}.`, { remedy });
  const whole = snapshots.find(({ siteId, missing }) => siteId === chosen.siteId && missing.length === 0);
  if (whole && chosen.missing.length > 0)
    io().stderr.write(
      `Warning: snapshot ${chosen.number} is incomplete. The newest complete one is ${whole.number}.\n`,
    );
  return chosen;
}
