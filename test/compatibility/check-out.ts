import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../support/mesh.ts';

/** Unpacks the release from this repository's history. It shares the installed packages if it needs the same versions. */
export function checkOut(commit: string, folder: string): string {
  execFileSync('sh', ['-c', `git archive ${commit} | tar -x --exclude=test -C "$0"`, folder], { cwd: ROOT });
  const manifest = (root: string) => JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  // A checkout runs from source, so it also needs the packages that a build would bundle.
  const packagesOf = (root: string) => ({ ...manifest(root).dependencies, ...manifest(root).devDependencies });
  const installed = packagesOf(ROOT);
  if (Object.entries(packagesOf(folder)).every(([name, version]) => installed[name] === version)) {
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  } else execFileSync('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit'], { cwd: folder });
  return join(folder, 'lattice.ts');
}
