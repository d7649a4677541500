import { execFile } from 'node:child_process';
import { cp, mkdir, symlink } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { ENTRY, ROOT, SOURCE_ENTRY } from './mesh.ts';

const NOT_COPIED = ['.git', '.lattice', '.artifacts', 'node_modules', 'dist'];

/** For a hook or test that builds and installs the package. */
export const INSTALL_TIMEOUT_MS = 600_000;

/** Runs a program as the user would; resolves with its output, and rejects unless it exits with 0. */
export function runAsUser(
  cwd: string,
  program: string,
  ...args: string[]
): Promise<{ stdout: string; stderr: string }> {
  return promisify(execFile)(program, args, { cwd });
}

/** Copies the working tree, so that a build never replaces the checkout's own. */
export async function copyCheckout(target: string): Promise<void> {
  await cp(ROOT, target, { recursive: true, filter: (path) => !NOT_COPIED.includes(relative(ROOT, path)) });
}

/**
 * Runs `npm pack` on a copy of the working tree in `folder`/source; resolves with the tarball's path. With `reuseBuild`, it packs
 * the checkout's build if that is current.
 */
export async function packTarball(folder: string, { reuseBuild = false } = {}): Promise<string> {
  const source = join(folder, 'source');
  await copyCheckout(source);
  await symlink(join(ROOT, 'node_modules'), join(source, 'node_modules'));
  const isBuilt = reuseBuild && ENTRY !== SOURCE_ENTRY;
  if (isBuilt) {
    await cp(join(ROOT, 'dist'), join(source, 'dist'), { recursive: true });
    await runAsUser(source, 'npm', 'run', 'build:types');
  }
  const flags = isBuilt ? ['--ignore-scripts'] : [];
  const { stdout } = await runAsUser(source, 'npm', 'pack', '--silent', ...flags, '--pack-destination', folder);
  return join(folder, stdout.trim());
}

/**
 * Installs the package below `folder`, which the caller removes; resolves with the path of its `lattice` executable.
 * `spec` is what npm installs. Needs npm's registry or cache.
 */
export async function installLattice(
  folder: string,
  { spec, global = false }: { spec: string; global?: boolean },
): Promise<string> {
  await mkdir(folder, { recursive: true });
  const flags = ['--prefix', folder, '--prefer-offline', '--no-audit', '--no-fund', ...(global ? ['--global'] : [])];
  const { stderr } = await runAsUser(folder, 'npm', 'install', ...flags, spec);
  if (spec.endsWith('.tgz') && /allow-?scripts/i.test(stderr)) throw new Error(`npm warns of the package: ${stderr}`);
  return join(folder, global ? 'bin' : 'node_modules/.bin', 'lattice');
}
