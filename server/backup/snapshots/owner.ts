import { constants, open, readdir, readlink } from 'node:fs/promises';
import type { Owner } from '../../../core/base/files/index.ts';
import { isRevocationFile } from '../../../gateway/jobs/backups/index.ts';

/**
 * Gives those of `files` that are root's to `owner`, and also a folder of root's that holds nothing else. `folder` is a real path.
 * That user may replace any name with a link meanwhile, so every change goes through a descriptor that was checked.
 */
export async function handOver(folder: string, owner: Owner, files: string[]): Promise<void> {
  const directory = await open(folder, constants.O_DIRECTORY);
  try {
    const [pinned, found] = [`/proc/self/fd/${directory.fd}`, await directory.stat()];
    if ((await readlink(pinned).catch(() => '')) !== folder) return;
    const [names, allowed] = [(await readdir(pinned)).filter((name) => !isRevocationFile(name)), new Set(files)];
    const own = names.filter((name) => allowed.has(name));
    // Failures are ignored: FAT and some network drives have no owners.
    if (found.uid === 0 && own.length > 0 && own.length === names.length)
      await directory.chown(owner.uid, owner.gid).catch(() => {});
    for (const name of own) await giveFile(`${pinned}/${name}`, owner).catch(() => {});
  } finally {
    await directory.close();
  }
}

async function giveFile(path: string, { uid, gid }: Owner): Promise<void> {
  const file = await open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const found = await file.stat();
    if (found.isFile() && found.uid === 0 && found.nlink === 1) await file.chown(uid, gid);
  } finally {
    await file.close();
  }
}
