import { lstat, readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import { type Owner, removeIfThere, writeFileAtomic } from '../../../core/base/files/index.ts';
import type { SpaceGuard } from '../../../core/site/local-mesh/index.ts';
import { bytesOnMedium } from '../medium.ts';

const REMOTE_FOLDER = /^lattice-[0-9a-f]{8,}$/;

/** A place for files of a few megabytes, with flat names of lower-case letters, digits, dots and dashes. */
export interface Target {
  /** For messages; it holds no secret. */
  readonly title: string;
  /** Every file's size in bytes, by name. */
  list(): Promise<Map<string, number>>;
  /** Undefined if the file is missing or its sectors are unreadable. Rejects if the target cannot be reached. */
  read(name: string): Promise<Buffer | undefined>;
  /** Creates or replaces a file durably. An interrupted write may leave it short. Rejects with DISK_FULL if that is the cause. */
  write(name: string, bytes: Buffer): Promise<void>;
  /** A missing file is no error. */
  remove(name: string): Promise<void>;
  /** The folders beside this one that have newer snapshots, with another recovery key. */
  newerFolders?(): Promise<string[]>;
  close(): Promise<void>;
}

/** A target in a local folder. It never creates the folder, so backups for a disconnected drive cannot land on the system disk. */
export function folderTarget(folder: string, writer?: { guard: SpaceGuard; owner?: Owner | undefined }): Target {
  // Another user's files must not stop new backups, so a writer treats them as damaged.
  const lost = ['ENOENT', 'EIO', ...(writer ? ['EACCES'] : [])];
  const unlessLost = (error: unknown): undefined => {
    if (!lost.includes(errnoOf(error) ?? '')) throw error;
  };
  const read = (name: string) => bytesOnMedium(join(folder, name)).catch(unlessLost);
  return {
    title: folder,
    async list() {
      const sizes = new Map<string, number>();
      for (const name of await readdir(folder)) {
        const found = await lstat(join(folder, name)).catch(unlessLost);
        if (found?.isFile() !== false) sizes.set(name, found?.size ?? 0);
      }
      return sizes;
    },
    async newerFolders() {
      // In a copy of a server's folders, the files' times say nothing, so any other key may be newer.
      const names = REMOTE_FOLDER.test(basename(folder)) ? await readdir(dirname(folder)).catch(() => []) : [];
      return names.filter((name) => REMOTE_FOLDER.test(name) && name !== basename(folder));
    },
    read,
    async write(name, bytes) {
      if (bytes.length > 0) await writer?.guard(bytes.length);
      await writeFileAtomic(join(folder, name), bytes, 0o600, writer?.owner).catch((cause: unknown) => {
        if (!['ENOSPC', 'EDQUOT'].includes(errnoOf(cause) ?? '')) throw cause;
        const remedy = 'Free space on it, keep fewer snapshots, or use a larger disk.';
        throw new LatticeError('DISK_FULL', `The disk of ${folder} is full.`, { remedy });
      });
      if (bytes.length > 0 && !(await read(name))?.equals(bytes))
        throw new LatticeError('BACKUP_FAILED', `The drive of ${folder} does not keep what is written. Replace it.`);
    },
    remove: (name) => removeIfThere(join(folder, name)),
    close: async () => {},
  };
}
