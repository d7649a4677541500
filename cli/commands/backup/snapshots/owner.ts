import { constants, open, readdir, readlink } from 'node:fs/promises';
import type { Owner } from '../../../../core/files/index.ts';
import { NAME as LOCK } from './lock.ts';
import { NAME } from './repository.ts';

/**
 * As root, gives root's snapshot files in a folder to the folder's owner, and returns the owner for new files. `user` takes that owner's
 * place if given, and also gets a folder of root's that holds nothing but snapshots.
 *
 * That user may replace any name with a link meanwhile, so every change goes through a descriptor that was checked.
 */
export async function handOver(folder: string, user?: Owner): Promise<Owner | undefined> {
  if (process.geteuid?.() !== 0) return undefined;
  const directory = await open(folder, constants.O_DIRECTORY);
  try {
    const [pinned, found] = [`/proc/self/fd/${directory.fd}`, await directory.stat()];
    const hasNoLink = (await readlink(pinned).catch(() => '')) === folder;
    const owner = user?.uid && hasNoLink ? user : found;
    if (owner.uid === 0) return undefined;
    const names = await readdir(pinned).catch(() => []);
    const own = names.filter((name) => NAME.test(name) || LOCK.test(name));
    // Failures are ignored: FAT and some network drives have no owners.
    if (found.uid === 0 && own.length > 0 && own.length === names.length)
      await directory.chown(owner.uid, owner.gid).catch(() => {});
    for (const name of own) await giveFile(`${pinned}/${name}`, owner).catch(() => {});
    return owner;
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
