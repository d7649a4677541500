import { readdir, realpath, rename, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, sep } from 'node:path';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory, removeIfThere, syncDirectory } from '../../../core/base/files/index.ts';
import { guardSpace } from '../../../core/site/local-mesh/index.ts';
import { AUTOMATIC_FOLDER, isAutomatic } from './automatic.ts';
import type { Run, WriteBackup } from './command.ts';
import { guardDrive, isMountPoint, isOffDisk, isUnmounted, whyUnwritable } from './drives.ts';
import { keepOption, kindOf, type Setting } from './setting.ts';

export const DRIVE_FOLDER = 'lattice';
const STAMP = /^\d{8}T\d{6}Z\.backup$/;

type FolderRun = Run & { site: string; meshDir: string; atMs: number; write: WriteBackup };

/** Checks that backups can be written to the folder. Only the default folder is created if it is missing. Throws USAGE. */
export async function checkFolder(folder: string, meshDir: string, old?: Setting) {
  const refuse = (reason: string): never => {
    throw new LatticeError('USAGE', `Cannot use the folder ${folder}: ${reason}.`);
  };
  if (!isAbsolute(folder) || /\p{Cc}/u.test(folder)) refuse('give an absolute path');
  const own = ['backups', AUTOMATIC_FOLDER];
  if (own.some((each) => folder === join(meshDir, each))) await makePrivateDirectory(folder);
  else if (isAutomatic(folder)) refuse(`the name ${AUTOMATIC_FOLDER} is reserved for a site's own daily snapshots`);
  if (await isUnmounted(folder)) refuse('its disk is not mounted');
  const reason = await whyUnwritable(folder);
  if (reason !== undefined) refuse(reason);
  const real = await realpath(folder);
  const [found, root, data] = await Promise.all([stat(real), stat(sep), realpath(meshDir)]);
  if (`${real}${sep}`.startsWith(`${data}${sep}`) && !own.some((each) => real === join(data, each)))
    refuse(`within the data folder, only ${join(meshDir, 'backups')} may hold backups`);
  // The empty mount point of a missing disk is writable, and would fill the system's disk.
  const [isMounted, isDrive] = [found.dev !== root.dev, await isMountPoint(real)];
  if (old?.folder === folder && ((old.isMounted && !isMounted) || (old.snapshots.drive === folder && !isDrive)))
    refuse('its disk is not mounted');
  return { isMounted, isDrive };
}

export async function writeToFolder(setting: Setting, run: FolderRun) {
  const { folder } = setting;
  const { isDrive } = await checkFolder(folder, run.meshDir, setting);
  const assertDrive = await guardDrive(folder);
  const written = await (kindOf(setting) === 'files'
    ? writeAndRotate(setting, run)
    : writeSnapshot(setting, run, isDrive));
  await assertDrive();
  return { ...written, isOffDisk: await isOffDisk(folder, run.meshDir).catch(() => false) };
}

/**
 * If the destination is a drive's root, writes to a subfolder. The subfolder vanishes if the drive is unmounted, so nothing is written to
 * the disk that holds the mount point.
 */
async function writeSnapshot(setting: Setting, run: FolderRun, isDrive: boolean) {
  const { folder } = setting;
  const file = isDrive ? join(folder, DRIVE_FOLDER) : folder;
  // `--force` skips the command's check for an unmounted drive, since `writeToFolder` has already checked this folder.
  const force = file === folder ? ['--force'] : [];
  // Nobody has chosen the automatic snapshots, so they must not keep deleted or expired readings for a year.
  const kept = [...keepOption(setting), ...(isAutomatic(folder) ? ['--no-history'] : [])];
  const { bytes, warnings, keep } = await run.write(['--snapshot', file, ...kept, ...force], run);
  return { file, bytes, warnings, keep };
}

/** Writes a backup, and only then deletes the oldest. A file gets its dated name once it is complete. */
async function writeAndRotate({ folder, id, keep }: Setting, run: FolderRun) {
  const prefix = `lattice-${run.site}-${id}-`;
  const incomplete = join(folder, `${prefix}incomplete.backup`);
  const others = (await readdir(folder, { withFileTypes: true }))
    .filter((entry) => entry.isFile() && entry.name.startsWith(prefix) && STAMP.test(entry.name.slice(prefix.length)))
    .map((entry) => join(folder, entry.name))
    .sort()
    .reverse();
  const expectedBytes = others[0] === undefined ? 0 : (await stat(others[0])).size;
  await guardSpace(run.meshDir, folder, expectedBytes).catch(async () => {
    // The disk is too full. Delete the backups beyond the newest `keep` now rather than after a successful backup, or else a user could not
    // free space by lowering `keep`.
    for (const old of others.slice(keep)) await removeIfThere(old);
    // Checks the free space again without the last backup's size as an estimate, since the new backup may be smaller and still fit.
    await guardSpace(run.meshDir, folder);
  });
  await run.write([incomplete, '--force'], run);
  const name = `${prefix}${new Date(run.atMs).toISOString().replace(/[-:]|\.\d+/g, '')}.backup`;
  const file = join(folder, name);
  await rename(incomplete, file);
  await syncDirectory(dirname(file));
  for (const old of others.filter((each) => each !== file).slice(keep - 1)) await removeIfThere(old);
  return { file, bytes: (await stat(file)).size };
}
