import { globSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

export const ROOT = join(import.meta.dirname, '../..');

/** An import from one file to another. Both paths are relative to the repository root. */
export interface Import {
  from: string;
  to: string;
}

const SOURCES =
  '{broker,cli,core,dashboards,device-sim,firmware-shim,gateway,library,migrations,server,store}/**/*.{ts,tsx}';
const RELATIVE_IMPORT = /\b(?:from|import)[\s(]+'(\.[^']*)'/g;

/** The relative imports of one file: static, type-only, dynamic and re-exports. */
export function importsOf(from: string, source: string): Import[] {
  return [...source.matchAll(RELATIVE_IMPORT)].map(([, path]) => ({ from, to: posix.join(from, '..', path!) }));
}

export function sourceImports(): Import[] {
  return globSync(SOURCES, { cwd: ROOT }).flatMap((file) => importsOf(file, readFileSync(join(ROOT, file), 'utf8')));
}

/** The deepest folder that contains both ends of an import, and the two entries of that folder that it connects. */
export function siblingsOf({ from, to }: Import): { parent: string; importer: string; imported: string } {
  const [a, b] = [from.split('/'), to.split('/')];
  const depth = a.findIndex((name, index) => name !== b[index]);
  return { parent: a.slice(0, depth).join('/'), importer: a[depth]!, imported: b[depth]! };
}

/** The imports that form a cycle between sibling folders or files, at any depth. */
export function cyclicImports(imports: readonly Import[]): Import[] {
  // Parts of core/ decode old data with migrations, which use lower parts of core/. So each migration is checked as a sibling of those.
  const placed = (path: string): string => path.replace(/^migrations\//, 'core/migrations-');
  const edges = imports.map((original) => {
    const { parent, importer, imported } = siblingsOf({ from: placed(original.from), to: placed(original.to) });
    return { original, tail: posix.join(parent, importer), head: posix.join(parent, imported) };
  });
  const outgoing = Map.groupBy(edges, ({ tail }) => tail);
  const known = new Map<string, Set<string>>();
  const reachableFrom = (start: string): Set<string> => {
    const reached = new Set([start]);
    for (const entry of reached) for (const { head } of outgoing.get(entry) ?? []) reached.add(head);
    return reached;
  };
  return edges
    .filter(({ tail, head }) => known.getOrInsertComputed(head, reachableFrom).has(tail))
    .map(({ original }) => original);
}
