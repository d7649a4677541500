import { readdir, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { findKeyNote } from '../../../core/base/files/index.ts';
import { DAY_MS } from '../../../core/base/time/index.ts';
import { keepBytesOf } from '../../../core/site/local-mesh/index.ts';

/* A site without a schedule of its own makes daily snapshots in its data folder. They give way to its readings. */
export const AUTOMATIC_FOLDER = join('backups', 'automatic');

const DISK_SHARE = 0.2;
/** How long the snapshots stay after the last, once the schedule is off or has another destination. */
const LEFT_OVER_MS = 30 * DAY_MS;

export const isAutomatic = (folder: string): boolean => folder.endsWith(`/${AUTOMATIC_FOLDER}`);

/** `freeBytes` is without the reserve for new readings. */
async function usageOf(meshDir: string) {
  const folder = join(meshDir, AUTOMATIC_FOLDER);
  const names = await readdir(folder).catch(() => []);
  const files = await Promise.all(names.map((name) => stat(join(folder, name)).catch(() => undefined)));
  const { blocks, bavail, bsize } = await statfs(meshDir);
  return {
    names,
    usedBytes: files.reduce((sum, file) => sum + (file?.size ?? 0), 0),
    lastMs: files.reduce(
      (last, file, at) => Math.max(last, (names[at]?.endsWith('.snapshot') && file?.mtimeMs) || 0),
      0,
    ),
    diskBytes: blocks * bsize,
    freeBytes: bavail * bsize - keepBytesOf(meshDir),
  };
}

/** The most that the automatic snapshots may take: a share of the disk, and no more than they leave free. */
export async function automaticBytesMax(meshDir: string): Promise<number> {
  const { usedBytes, diskBytes, freeBytes } = await usageOf(meshDir);
  return Math.min(DISK_SHARE * diskBytes, (freeBytes + usedBytes) / 2);
}

/**
 * Deletes the automatic snapshots if something else is filling the disk, if the data folder has been encrypted since they were made, or
 * if they are left over. Resolves with the reason.
 */
export async function evictAutomatic(meshDir: string, isInUse: boolean, nowMs: number): Promise<string | undefined> {
  const { names, usedBytes, lastMs, freeBytes } = await usageOf(meshDir);
  const reasons = {
    'the disk is nearly full': freeBytes < usedBytes / 4,
    'they are not encrypted': names.some((name) => name.startsWith('plain-')) && findKeyNote(meshDir),
    'they are left over': !isInUse && nowMs - lastMs > LEFT_OVER_MS,
  };
  const [reason] = (names.length > 0 && Object.entries(reasons).find(([, applies]) => applies)) || [];
  if (reason) await rm(join(meshDir, AUTOMATIC_FOLDER), { recursive: true, force: true });
  return reason;
}
