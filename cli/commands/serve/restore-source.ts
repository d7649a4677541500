import { access, constants, glob, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { errnoOf } from '../../../core/base/errors/index.ts';
import { isRemoteAddress } from '../../../core/operations/backup-remote.ts';
import type { FoundBackup, RestoreRequest } from '../../../core/operations/recovery.ts';
import { commandResult, type Run } from '../../../gateway/jobs/backups/index.ts';
import { refuse } from '../../../server/refuse.ts';

type Job = RestoreRequest & Run & { source: string };

/** Resolves with the JSON result of `lattice restore`. */
export async function runRestore(job: Job, ...options: string[]) {
  const { source, snapshot, remotePassword, recoveryKey, keyFile } = job;
  const isRemote = isRemoteAddress(source);
  if (!isRemote && !isAbsolute(source)) refuse('Give the whole address or path.');
  if (!isRemote && recoveryKey) options.push('--recovery-key');
  if (keyFile && !isAbsolute(keyFile)) refuse('Give the whole path of the key file.');
  if (keyFile) options.push(`--encryption-key-file=${keyFile}`);
  if (snapshot !== undefined) options.push(`--snapshot=${snapshot}`);
  const input = `${isRemote ? `${remotePassword}\n` : ''}${recoveryKey}\n`;
  return commandResult(['restore', source, ...options], job, input);
}

/** The backups of a remote, or those up to two levels below a folder, newest first. Rejects if there is none. */
export async function findBackups(job: Job): Promise<FoundBackup[]> {
  const { source, snapshot } = job;
  const snapshotsIn = async (source: string): Promise<FoundBackup[]> => {
    const { snapshots }: { snapshots: (FoundBackup & { snapshot: number; createdAt: string })[] } = await runRestore(
      { ...job, source },
      '--list',
    );
    return snapshots.map(({ createdAt, ...listed }) => ({ ...listed, source, atMs: Date.parse(createdAt) }));
  };
  if (snapshot !== undefined) return [{ source, snapshot, atMs: 0 }];
  if (!isAbsolute(source)) return snapshotsIn(source);
  await access(source, constants.R_OK).catch((error) =>
    refuse(errnoOf(error) === 'ENOENT' ? `${source} does not exist.` : `Lattice's user cannot read ${source}.`),
  );
  if ((await stat(source)).isFile()) return [{ source, atMs: 0 }];
  const [found, folders, failures] = [[] as FoundBackup[], new Set<string>(), [] as unknown[]];
  for await (const name of glob('{,*/,*/*/}{*.backup,*.snapshot,lattice}', { cwd: source })) {
    const path = join(source, name);
    if (name.endsWith('.backup')) found.push({ source: path, atMs: (await stat(path)).mtimeMs });
    else if (name.endsWith('.snapshot')) folders.add(dirname(path));
    // The folder may be unreadable, because the service's user may have had another uid on the old machine.
    else
      await access(path, constants.R_OK).catch(() =>
        refuse(`Lattice's user cannot read ${path}. Run: sudo chown -R lattice ${shellQuote(path)}`),
      );
  }
  for (const folder of folders)
    await snapshotsIn(folder).then(
      (some) => found.push(...some),
      (error) => failures.push(error),
    );
  if (found.length === 0) throw failures[0] ?? refuse(`${source} holds no backups.`);
  return found.sort((a, b) => b.atMs - a.atMs);
}
