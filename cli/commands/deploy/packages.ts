import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join, relative } from 'node:path';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { AppFile } from '../../../core/device/apps/index.ts';
import { platformOf, suits } from './addon.ts';
import { filesIn, foldersAbove } from './folders.ts';
import { invalid } from './scan.ts';

/** The shim provides it. */
export const HOST_PACKAGE = 'lattice-mesh';
/** Ends the nesting that a cycle of conflicting versions would continue for ever. */
const PACKAGES_MAX = 3_000;

export interface Targets {
  /** The devices' platforms, such as `linux arm64`, each with the name of one such device. */
  platforms: ReadonlyMap<string, string>;
  warn: (text: string) => void;
}

export interface Needed {
  name: string;
  /** The package's real folder. */
  folder: string;
  /** The folder in the archive from which it is imported. */
  from: string;
  /** Its importer can do without it. */
  isOptional?: boolean;
}

type Manifest = Partial<
  Record<`${'d' | 'optionalD' | 'peerD'}ependencies`, Record<string, string>> & Record<'os' | 'cpu' | 'libc', string[]>
>;

interface Package {
  manifest: Manifest;
  /** Without the addons for other platforms. */
  files: string[];
  /** What it was built for, if that does not suit the platform. */
  misfit: (platform: string) => string | undefined;
}

export function findPackage(name: string, from: string): string | undefined {
  const found = foldersAbove(from)
    .map((at) => join(at, 'node_modules', name))
    .find((at) => existsSync(at));
  return found && realpathSync(found);
}

/** Lays packages and their dependencies out as npm does: at the top, or nested where versions conflict. Throws USAGE for a foreign addon. */
export function packageFiles(imported: readonly Needed[], targets: Targets): AppFile[] {
  const known = new Map<string, Package>();
  const read = (name: string, folder: string): Package =>
    known.getOrInsertComputed(folder, () => readPackage(name, folder, targets));
  const placed = new Map<string, string>();
  const files: AppFile[] = [];
  // Outer folders come first, so that no package hides another from an importer that was placed before it.
  const queue = imported.toSorted((one, other) => foldersAbove(one.from).length - foldersAbove(other.from).length);
  for (const { name, folder, from, isOptional } of queue) {
    const nearest = foldersAbove(from)
      .map((at) => placed.get(join(at, 'node_modules', name)))
      .find(Boolean);
    if (nearest === folder) continue;
    const at = join(nearest === undefined ? '.' : from, 'node_modules', name);
    if (placed.set(at, folder).size > PACKAGES_MAX)
      throw invalid(`The program has more than ${PACKAGES_MAX} packages.`);
    const { manifest, files: own } = read(name, folder);
    files.push(...own.map((source) => ({ path: join(at, relative(folder, source)), source })));
    const { dependencies = {}, optionalDependencies: optional = {}, peerDependencies = {} } = manifest;
    for (const other of Object.keys({ ...peerDependencies, ...dependencies, ...optional })) {
      if (other === HOST_PACKAGE) continue;
      const found = findPackage(other, folder);
      const isRequired = other in dependencies && !(other in optional);
      if (found === undefined && isRequired)
        throw invalid(`The package ${name} needs ${other}, which is not installed. Run \`npm install\`.`);
      if (found === undefined) continue;
      const platforms = [...targets.platforms.keys()];
      const isForeign = platforms.length > 0 && platforms.every(read(other, found).misfit);
      if (!isForeign || isRequired) queue.push({ name: other, folder: found, from: at, isOptional: !isRequired });
      else if (!/-(x64|arm64|arm|ia32|universal)\b/.test(other))
        targets.warn(`Omitted ${other}, an optional package of ${name} for another platform.`);
    }
    for (const [platform, device] of targets.platforms) {
      // Some packages have an optional dependency for each platform, and need one of them.
      const variants = Object.keys(optional).filter((other) =>
        new RegExp(`\\b${platform.replace(' ', '-')}\\b(?!.*musl)`).test(other),
      );
      const lacksVariant = variants.length > 0 && !variants.some((other) => findPackage(other, folder));
      const builtFor = isOptional ? undefined : read(name, folder).misfit(platform);
      if (lacksVariant) {
        const install = `npm install --force ${variants[0]}@${optional[variants[0] as string]}`;
        throw foreign(
          `${name} lacks its native code for ${device} (${platform})`,
          `Run \`${install}\`, and deploy again.`,
        );
      }
      if (builtFor !== undefined) {
        const remedy = `Run \`npm install\` on a ${platform} machine or container with the Pi's version of Node.js, and deploy with that node_modules. Or use a package with a prebuild for ${platform}.`;
        throw foreign(`${name} is built for ${builtFor}, but ${device} is ${platform}`, remedy);
      }
    }
  }
  return files;
}

const foreign = (why: string, remedy: string): LatticeError =>
  new LatticeError('USAGE', `The package ${why}. ${remedy}`);

function readPackage(name: string, folder: string, { platforms, warn }: Targets): Package {
  const file = join(folder, 'package.json');
  const manifest: Manifest = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8').replace(/^\uFEFF/, '')) : {};
  const all = filesIn(folder, !folder.split('/').includes('node_modules'));
  const addons = new Map(
    all.filter((one) => one.endsWith('.node')).map((one) => [one, platformOf(one, join(name, relative(folder, one)))]),
  );
  if (addons.size === 0 && all.includes(join(folder, 'binding.gyp')))
    warn(`The native addon of ${name} is not built, and a Pi does not build it.`);
  // A loader would prefer a local build for this machine to the device's prebuild.
  const isUsed = (addon: string | undefined): boolean =>
    addon === undefined || platforms.size === 0 || [...platforms.keys()].some((one) => suits(addon, one));
  const misfit = (platform: string): string | undefined => {
    const [os = '', cpu = ''] = platform.split(' ');
    if (!allows(manifest.os, os) || !allows(manifest.cpu, cpu) || !allows(manifest.libc, 'glibc'))
      return [manifest.os, manifest.cpu, manifest.libc].filter(Boolean).join(' ');
    const built = [...new Set(addons.values())];
    return built.length === 0 || built.some((one) => suits(one, platform)) ? undefined : built.join(', ');
  };
  return { manifest, files: all.filter((one) => isUsed(addons.get(one))), misfit };
}

/** The rule of `os`, `cpu` and `libc` in package.json, where `!` excludes a value. */
function allows(given: string[] | undefined, value: string): boolean {
  const list = [given ?? []].flat();
  return (
    !list.includes(`!${value}`) && (list.includes(value) || list.every((one) => one === 'any' || one.startsWith('!')))
  );
}
