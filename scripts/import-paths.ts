import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';

const ROOT = join(import.meta.dirname, '..');
/** Released import paths of folders that now have another name. */
const ALIASES = { 'core/collections': 'core/structures/index.ts' };

/** The paths that a project can import below `lattice-mesh/`, each with its source file. The library is built separately. */
export function importPaths(): [path: string, file: string][] {
  const files = globSync(['*/index.ts', 'core/*/index.ts', 'core/{clock-sync,device,net}/*/index.ts'], {
    cwd: ROOT,
    exclude: ['node_modules', 'dist', 'test', 'docs', 'library'],
  });
  const paths = { ...Object.fromEntries(files.map((file) => [dirname(file), file])), ...ALIASES };
  return Object.entries(paths).map(([path, file]) => [path, join(ROOT, file)]);
}
