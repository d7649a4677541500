import { join } from 'node:path';
import packageJson from '../package.json' with { type: 'json' };

const ROOT = join(import.meta.dirname, '..');
/** Released import paths of folders that now have another name. */
const ALIASES: Record<string, string> = { 'core/collections': 'core/structures' };

/**
 * The paths that a project can import below `lattice-mesh/`, each with its source file. A folder is published, and then promised to later
 * releases, only once `exports` in package.json lists it.
 */
export function importPaths(): [path: string, file: string][] {
  return Object.entries(packageJson.exports).flatMap(([key, target]) => {
    const path = key.slice('./'.length);
    return target === `./dist/${path}/index.js` ? [[path, join(ROOT, ALIASES[path] ?? path, 'index.ts')]] : [];
  });
}
