import { cpSync, lstatSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { errnoOf } from '../../core/base/errors/index.ts';

const ATTEMPTS_MAX = 100;

const listingOf = (folder: string): string =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => {
      const { size, mtimeMs } = lstatSync(join(folder, name));
      return `${name} ${size} ${mtimeMs}`;
    })
    .join('\n');

/**
 * Copies a running service's folder as a kill would leave it, without its lock. The service's other threads keep writing and deleting
 * files, so the copy is repeated until nothing has changed during it.
 */
export function crashCopy(from: string, to: string): void {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      const before = listingOf(from);
      cpSync(from, to, { recursive: true, filter: (path) => !basename(path).startsWith('lock-') });
      if (listingOf(from) === before) return;
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error;
    }
    rmSync(to, { recursive: true, force: true });
  }
  throw new Error(`${from} is missing, or keeps changing.`);
}
