import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errnoOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type BootFiles, bootTexts } from './boot-files.ts';
import { MANIFEST_PATH, type PlannedFile } from './plan/plan.ts';

export async function isFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() === true;
}

/** Reads a mounted boot partition. Rejects with IMAGE_UNUSABLE. */
export async function readBootFolder(folder: string): Promise<Omit<BootFiles, 'partition'>> {
  const has = (path: string): boolean => existsSync(join(folder, path));
  if (!has('cmdline.txt') || !has('config.txt')) {
    const advice = "Name the card's boot partition, such as /Volumes/bootfs or /media/USER/bootfs";
    throw new LatticeError('IMAGE_UNUSABLE', `${folder} lacks cmdline.txt or config.txt. ${advice}.`);
  }
  const { bavail, bsize } = await statfs(folder);
  const read = bootTexts(await readdir(folder), (path) => (has(path) ? readFileSync(join(folder, path)) : undefined));
  return { read, freeBytes: bavail * bsize };
}

/** Writes all files before it replaces any, so that a failure leaves the card's settings whole. Rejects with DISK_FULL or DISK_FAILED. */
export async function writeBootFolder(folder: string, files: readonly PlannedFile[]): Promise<void> {
  const staged = (path: string): string => join(folder, `${path}.new`);
  try {
    for (const { path, content, isSecret } of files) {
      await mkdir(dirname(staged(path)), { recursive: true });
      await writeFile(staged(path), content, { flush: true, mode: isSecret ? 0o600 : 0o644 });
    }
    await rm(join(folder, MANIFEST_PATH), { force: true });
    for (const { path } of files) await rename(staged(path), join(folder, path));
  } catch (cause) {
    await Promise.allSettled(files.map(({ path }) => rm(staged(path))));
    const code = errnoOf(cause) === 'ENOSPC' ? 'DISK_FULL' : 'DISK_FAILED';
    throw new LatticeError(code, `Cannot write to ${folder}: ${messageOf(cause)}.`, { cause });
  }
}
