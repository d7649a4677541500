import { lstat, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, LatticeError } from '../../../../core/errors/index.ts';
import { removeIfThere, writeFileAtomic } from '../../../../core/files/index.ts';
import type { SpaceGuard } from '../../../../core/local-mesh/index.ts';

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
  close(): Promise<void>;
}

/** A target in a local folder. It never creates the folder, so backups for a disconnected drive cannot land on the system disk. */
export function folderTarget(folder: string, guard?: SpaceGuard): Target {
  const unlessLost = (error: unknown): undefined => {
    if (!['ENOENT', 'EIO'].includes(errnoOf(error) ?? '')) throw error;
  };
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
    read: (name) => readFile(join(folder, name)).catch(unlessLost),
    async write(name, bytes) {
      if (bytes.length > 0) await guard?.(bytes.length);
      await writeFileAtomic(join(folder, name), bytes).catch((cause: unknown) => {
        if (!['ENOSPC', 'EDQUOT'].includes(errnoOf(cause) ?? '')) throw cause;
        const remedy = 'Free space on it, keep fewer snapshots, or use a larger disk.';
        throw new LatticeError('DISK_FULL', `The disk of ${folder} is full.`, { remedy });
      });
    },
    remove: (name) => removeIfThere(join(folder, name)),
    close: async () => {},
  };
}
