import { execFile } from 'node:child_process';
import { access, constants, readdir, realpath, rename, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, sep } from 'node:path';
import { promisify } from 'node:util';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import { makePrivateDirectory, removeIfThere, syncDirectory } from '../../../core/files/index.ts';
import { guardSpace } from '../../../core/local-mesh/index.ts';
import type { Backups } from '../../../core/operations/backups.ts';

const TIMEOUT_MS = 12 * 3_600_000;
const STAMP = /^\d{8}T\d{6}Z\.backup$/;

/** Writes a complete backup to the file, or rejects. */
export type WriteBackup = (file: string, signal: AbortSignal) => Promise<void>;

/** Runs `lattice backup` in a process of its own, which keeps its memory and CPU time away from ingestion. */
export function backupCommand(meshDir: string): WriteBackup {
  return async (file, signal) => {
    const args = [process.argv[1] as string, 'backup', file, '--force', '--data', meshDir];
    await promisify(execFile)(process.execPath, args, { signal, timeout: TIMEOUT_MS }).catch((cause) => {
      throw new LatticeError('BACKUP_FAILED', cause.stderr?.trim().replaceAll('\n', ' ') || messageOf(cause), {
        cause,
      });
    });
  };
}

/** Checks that backups can be written to the folder. Only the default folder is created if it is missing. Throws USAGE. */
export async function checkFolder(folder: string, meshDir: string): Promise<{ isMounted: boolean }> {
  const refuse = (reason: string): never => {
    throw new LatticeError('USAGE', `Cannot use the folder ${folder}: ${reason}.`);
  };
  if (!isAbsolute(folder) || /\p{Cc}/u.test(folder)) refuse('give an absolute path');
  if (folder === join(meshDir, 'backups')) await makePrivateDirectory(folder);
  const real = await realpath(folder).catch(() => refuse('it does not exist on this node, or its disk is not mounted'));
  const [own, root, data] = await Promise.all([stat(real), stat(sep), realpath(meshDir)]);
  if (!own.isDirectory()) refuse('it is not a folder');
  if (`${real}${sep}`.startsWith(`${data}${sep}`) && real !== join(data, 'backups'))
    refuse(`within the data folder, only ${join(meshDir, 'backups')} may hold backups`);
  // The unit that `lattice service install` writes makes everything outside the data folder read-only.
  const readOnly = `it is read-only; for a service, add ReadWritePaths=-${real} with \`systemctl edit\`, and restart it`;
  await access(real, constants.W_OK | constants.X_OK).catch(({ code }: NodeJS.ErrnoException) =>
    refuse(code === 'EROFS' ? readOnly : 'it is not writable'),
  );
  return { isMounted: own.dev !== root.dev };
}

/** Writes a backup, and only then deletes the oldest. A file gets its dated name once it is complete. */
export async function writeAndRotate(
  { folder, id, keep, isMounted }: Pick<Backups, 'folder' | 'id' | 'keep' | 'isMounted'>,
  run: { site: string; meshDir: string; atMs: number; write: WriteBackup; signal: AbortSignal },
): Promise<{ file: string; bytes: number }> {
  // The empty mount point of a missing disk is writable, and would fill the system's disk.
  if (!(await checkFolder(folder, run.meshDir)).isMounted && isMounted)
    throw new LatticeError('BACKUP_FAILED', `The disk of ${folder} is not mounted.`);
  const prefix = `lattice-${run.site}-${id}-`;
  const incomplete = join(folder, `${prefix}incomplete.backup`);
  const others = (await readdir(folder, { withFileTypes: true }))
    .filter((entry) => entry.isFile() && entry.name.startsWith(prefix) && STAMP.test(entry.name.slice(prefix.length)))
    .map((entry) => join(folder, entry.name))
    .sort()
    .reverse();
  const expectedBytes = others[0] === undefined ? 0 : (await stat(others[0])).size;
  await guardSpace(run.meshDir, folder, expectedBytes).catch(async () => {
    // Lowering `keep` must free space even though no new backup fits.
    for (const old of others.slice(keep)) await removeIfThere(old);
    // The site may have shrunk since the last backup, so only the attempt shows whether this one fits.
    await guardSpace(run.meshDir, folder);
  });
  await run.write(incomplete, run.signal);
  const name = `${prefix}${new Date(run.atMs).toISOString().replace(/[-:]|\.\d+/g, '')}.backup`;
  const file = join(folder, name);
  await rename(incomplete, file);
  await syncDirectory(dirname(file));
  for (const old of others.filter((each) => each !== file).slice(keep - 1)) await removeIfThere(old);
  return { file, bytes: (await stat(file)).size };
}
