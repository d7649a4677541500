import { stat, statfs } from 'node:fs/promises';
import { LatticeError } from '../errors/index.ts';

const MIB = 1024 * 1024;
/** By default, ingestion pauses with less free disk space than this. */
export const FREE_BYTES_MIN = 64 * MIB;

/** The space that backups, imports and exports leave free, so that ingestion goes on. */
export const keepBytesFor = (freeBytesMin = FREE_BYTES_MIN): number => freeBytesMin + 64 * MIB;

export async function freeBytesOf(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize;
}

/** Throws DISK_FULL unless `keepBytes` stay free after writing `bytes`. */
export function assertRoom(where: string, freeBytes: number, bytes: number, keepBytes: number): void {
  if (freeBytes - bytes >= keepBytes) return;
  const [free, needed] = [Math.floor(freeBytes / MIB), Math.ceil((bytes + keepBytes) / MIB)];
  throw new LatticeError(
    'DISK_FULL',
    `The disk of ${where} has too little space: ${free} MiB are free, and at least ${needed} MiB are needed to leave room for new readings.`,
    { remedy: 'Free disk space or use another disk, then try again.' },
  );
}

/** Whether two paths share their free space. Btrfs subvolumes do, although their device numbers differ. False if one is missing. */
export async function isSameDisk(one: string, other: string): Promise<boolean> {
  try {
    const [a, b, diskA, diskB] = await Promise.all([stat(one), stat(other), statfs(one), statfs(other)]);
    return a.dev === b.dev || (diskA.type === diskB.type && diskA.blocks === diskB.blocks);
  } catch {
    return false;
  }
}
