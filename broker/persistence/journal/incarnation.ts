import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { codeOf } from '../../../core/errors/index.ts';
import { loadMirrored, removeMirrored, syncDirectory, writeMirrored } from '../../../core/files/index.ts';
import type { Random } from '../../../core/random/index.ts';

const INCARNATION = /^[0-9a-f]{32}$/;

const FILE = 'incarnation';

/**
 * Which life of the data folder this is: made once, synced, and read ever after. It is renewed when the journal began anew,
 * since peers would take its first records for ones that they know.
 */
export async function openIncarnation(directory: string, random: Random, renew: boolean): Promise<string> {
  await mkdir(directory, { recursive: true });
  const saved = renew ? undefined : await loadMirrored(join(directory, FILE), String, { isPlain: true });
  return saved !== undefined && INCARNATION.test(saved.trim()) ? saved.trim() : renewIncarnation(directory, random);
}

/** Begins a new life of the data folder. Once it resolves, no later start returns to an earlier one. */
export async function renewIncarnation(directory: string, random: Random): Promise<string> {
  const path = join(directory, FILE);
  const incarnation = Array.from({ length: 32 }, () => random.below(16).toString(16)).join('');
  try {
    await writeMirrored(path, `${incarnation}\n`, { isPlain: true });
  } catch (error) {
    if (codeOf(error) !== 'DISK_FULL') throw error;
    // Without the file, the next start renews it again.
    await removeMirrored(path);
    await syncDirectory(directory);
  }
  return incarnation;
}
