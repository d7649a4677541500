import { lchown, mkdir, open, readdir, rename, unlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { errnoOf } from '../errors/index.ts';
import { serviceOwnerOf } from './service-folder.ts';

export type Owner = { uid: number; gid: number };

/** Makes temporary names unique, so that concurrent writes of one file do not collide. */
let writes = 0;
/** Paths already checked for stale temporary files. */
const swept = new Set<string>();

/**
 * Replaces a file atomically and durably: write a temporary file, fsync, rename, fsync the folder. The last of concurrent writes
 * wins. On failure the old content stays and the temporary file is removed.
 */
export async function writeFileAtomic(
  path: string,
  data: string | Uint8Array | AsyncIterable<Uint8Array>,
  mode = 0o600,
  owner = serviceOwnerOf(path),
): Promise<void> {
  if (!swept.has(path)) {
    swept.add(path);
    await removeLeftovers(path);
  }
  const temporary = `${path}.${process.pid}-${++writes}.tmp`;
  try {
    // Under sudo, create the file exclusively (`wx`), so that root does not follow a symlink made by the service's user.
    const file = await open(temporary, owner ? 'wx' : 'w', mode);
    try {
      if (owner) await file.chown(owner.uid, owner.gid).catch(unlessOwnerless);
      await file.writeFile(data);
      await file.datasync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await removeIfThere(temporary);
    throw error;
  }
  await syncDirectory(dirname(path));
}

export async function makePrivateDirectory(path: string, owner = serviceOwnerOf(path)): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined || owner === undefined) return;
  for (let made = resolve(path); made.startsWith(resolve(first)); made = dirname(made))
    await lchown(made, owner.uid, owner.gid).catch(unlessOwnerless);
}

/** FAT and some network drives refuse a change of owner, even by root. */
function unlessOwnerless(error: unknown): void {
  if (!['EPERM', 'EACCES', 'ENOTSUP', 'ENOSYS', 'EINVAL'].includes(errnoOf(error) ?? '')) throw error;
}

export async function removeIfThere(path: string): Promise<void> {
  try {
    await unlink(path);
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error;
  }
}

/** Removes temporary files left by processes that are no longer running. */
async function removeLeftovers(path: string): Promise<void> {
  const prefix = `${basename(path)}.`;
  for (const name of await readdir(dirname(path))) {
    const pid = name.startsWith(prefix) ? /^(\d+)-\d+\.tmp$/.exec(name.slice(prefix.length))?.[1] : undefined;
    if (pid !== undefined && !isRunning(Number(pid))) await removeIfThere(join(dirname(path), name));
  }
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errnoOf(error) === 'EPERM';
  }
}

/** Makes file creations, renames and removals in a folder durable. */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
