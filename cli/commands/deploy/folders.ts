import { readdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The folder and its ancestors, nearest first. */
export function foldersAbove(folder: string): string[] {
  return dirname(folder) === folder ? [folder] : [folder, ...foldersAbove(dirname(folder))];
}

/** The files below a folder, except in its own node_modules. In a folder of the user's own, hidden files are omitted too. */
export function filesIn(folder: string, isOwn: boolean, above: readonly string[] = []): string[] {
  const real = realpathSync(folder);
  // A symbolic link may lead back up.
  if (above.includes(real)) return [];
  return readdirSync(folder).flatMap((name) => {
    if ((isOwn && name.startsWith('.')) || (name === 'node_modules' && (isOwn || above.length === 0))) return [];
    const path = join(folder, name);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) return filesIn(path, isOwn, [...above, real]);
    return stats?.isFile() ? [path] : [];
  });
}
