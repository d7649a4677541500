import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Written last by the build: the fingerprint of every source file and folder, by path. */
export const MANIFEST = 'dist/sources.json';

/**
 * The file to run. An installed package has only its build; a checkout uses its build until a source changes.
 * @param {string} root The folder of package.json.
 * @returns {string}
 */
export function entryOf(root) {
  const source = join(root, 'lattice.ts');
  return existsSync(source) && !isBuildCurrent(root) ? source : join(root, 'dist/lattice.js');
}

/**
 * Changes when a file is written, or when a folder gains or loses an entry.
 * @param {string} path
 * @returns {string}
 */
export function fingerprint(path) {
  const { size, mtimeMs } = statSync(path);
  return `${size}:${mtimeMs}`;
}

/** @param {string} root */
function isBuildCurrent(root) {
  try {
    const sources = JSON.parse(readFileSync(join(root, MANIFEST), 'utf8'));
    return Object.entries(sources).every(([path, built]) => fingerprint(`${root}/${path}`) === built);
  } catch {
    // There is no build, or a source was deleted.
    return false;
  }
}
