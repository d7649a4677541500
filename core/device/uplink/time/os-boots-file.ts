import { readFile } from 'node:fs/promises';
import { errnoOf, LatticeError, messageOf } from '../../../errors/index.ts';
import { writeFileAtomic } from '../../../files/index.ts';
import { type OsBoot, osBootsSchema } from './time-lines.ts';

/** Reads the machine's boot history; empty if the file is missing or damaged. Rejects with DISK_FAILED. */
export async function readOsBoots(path: string): Promise<OsBoot[]> {
  try {
    return osBootsSchema.safeParse(JSON.parse(await readFile(path, 'utf8'))).data ?? [];
  } catch (error) {
    if (errnoOf(error) === 'ENOENT' || error instanceof SyntaxError) return [];
    throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
  }
}

/** Rejects with DISK_FAILED. */
export async function writeOsBoots(path: string, osBoots: readonly OsBoot[]): Promise<void> {
  try {
    await writeFileAtomic(path, `${JSON.stringify(osBoots)}\n`);
  } catch (error) {
    throw new LatticeError('DISK_FAILED', `${path}: ${messageOf(error)}.`, { cause: error });
  }
}
