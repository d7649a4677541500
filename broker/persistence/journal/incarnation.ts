import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from '../../../core/base/errors/index.ts';
import { loadMirrored, removeMirrored, syncDirectory, writeMirrored } from '../../../core/base/files/index.ts';
import type { Random } from '../../../core/base/random/index.ts';

const INCARNATION = /^[0-9a-f]{32}$/;

const FILE = 'incarnation';

/**
 * Reads or creates the data folder's persistent id. Pass `renew` when the journal has restarted, or peers would skip its records
 * as duplicates.
 */
export async function openIncarnation(directory: string, random: Random, renew: boolean): Promise<string> {
  await mkdir(directory, { recursive: true });
  return (renew ? undefined : await readIncarnation(directory)) ?? renewIncarnation(directory, random);
}

export async function readIncarnation(directory: string): Promise<string | undefined> {
  const saved = await loadMirrored(join(directory, FILE), String, { isPlain: true });
  return saved !== undefined && INCARNATION.test(saved.trim()) ? saved.trim() : undefined;
}

/** Once this resolves, no later start uses an earlier incarnation. */
export async function renewIncarnation(directory: string, random: Random): Promise<string> {
  const path = join(directory, FILE);
  const incarnation = Array.from({ length: 32 }, () => random.below(16).toString(16)).join('');
  try {
    await writeMirrored(path, `${incarnation}\n`, { isPlain: true });
  } catch (error) {
    if (codeOf(error) !== 'DISK_FULL') throw error;
    // On a full disk, delete the old file instead, so that the next start generates a new id again.
    await removeMirrored(path);
    await syncDirectory(directory);
  }
  return incarnation;
}
