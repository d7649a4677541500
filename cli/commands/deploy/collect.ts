import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type AppFile, STRIPPED_MARK } from '../../../core/device/apps/index.ts';
import { platformOf, suits } from './addon.ts';
import { filesIn, foldersAbove } from './folders.ts';
import { findPackage, HOST_PACKAGE, type Needed, packageFiles, type Targets } from './packages.ts';
import { type Import, invalid, type Scanned, scan } from './scan.ts';

export interface CollectOptions extends Targets {
  /** Files and folders to send although nothing imports them. */
  include: readonly string[];
}

const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile();

/** A program's files, in the layout that its imports expect. Throws CONFIG_UNREADABLE, DEVICE_DEFINITION_INVALID or USAGE. */
export function collectProgram(file: string, options: CollectOptions): { entry: string; files: AppFile[] } {
  if (!isFile(file)) {
    const remedy = 'Check the path. `lattice sim --init` writes an example.';
    throw new LatticeError('CONFIG_UNREADABLE', `${file} is not a file.`, { remedy });
  }
  const entry = realpathSync(file);
  /** By the path at which they are imported, which a symbolic link makes differ from the real one. */
  const local = new Map<string, Scanned | undefined>();
  const needed: Needed[] = [];

  const add = (path: string): Scanned | undefined => {
    if (local.has(path)) return local.get(path);
    const real = realpathSync(path);
    if (real.endsWith('.json')) checkJson(real);
    const scanned = /\.[cm]?[jt]s$/.test(real) ? scan(real) : undefined;
    local.set(path, scanned);
    for (const one of scanned?.imports ?? []) {
      const fault = follow(one, path, real);
      if (fault === undefined) continue;
      const text = `${real}:${one.line} imports ${one.specifier ?? 'a name'}, which ${fault}.`;
      if (!one.isOptional && one.specifier !== undefined) throw invalid(text);
      options.warn(text);
    }
    return scanned;
  };
  /** Adds what an import needs, or returns why it cannot. */
  const follow = ({ specifier, isRequire, names }: Import, path: string, real: string): string | undefined => {
    if (specifier === undefined) return 'is computed. Add the files that it may name with --include';
    if (isBuiltin(specifier) || specifier.startsWith('data:') || specifier.split('/')[0] === HOST_PACKAGE) return;
    if (/^(\/|\w+:)/.test(specifier)) return 'is not a relative path or a package';
    const folder = dirname(real);
    if (!/^(\.\.?(\/|$)|#)/.test(specifier)) {
      const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
      const installed = findPackage(name, folder);
      if (installed === undefined) return `is not installed. Run \`npm install ${name}\``;
      needed.push({ name, folder: installed, from: dirname(path) });
      const main = required(specifier, real);
      if (/\.[cm]?ts$/.test(main))
        return 'is TypeScript, and so cannot run from node_modules. Import it by a relative path';
      return name !== specifier && main === 'MODULE_NOT_FOUND' ? 'does not exist' : undefined;
    }
    const isAlias = specifier.startsWith('#');
    const paths = [specifier, specifier.replace(/(?:\.(m?)js)?$/, '.$1ts')].map((one) => resolve(folder, one));
    const found = (isRequire || isAlias ? [required(specifier, real), ...paths] : paths).find(isFile);
    if (found === undefined) return 'does not exist';
    const addBeside = (target: string) => add(resolve(dirname(path), relative(folder, target)));
    const scopes = isAlias ? foldersAbove(folder).map((at) => join(at, 'package.json')) : [];
    for (const scope of scopes.filter(isFile).slice(0, 1)) addBeside(scope);
    const exports = addBeside(found)?.exports;
    const lacking = names.find((name) => exports?.includes(name) === false);
    return lacking && `does not export ${lacking}. If it is a type, use \`import type\``;
  };

  if (!add(entry)?.mayBeDefinition)
    throw invalid(`${file}: It needs \`export default defineDevice({ metrics, start })\`.`);
  for (const given of options.include) {
    if (!existsSync(given)) throw new LatticeError('USAGE', `--include ${given} does not exist.`);
    const path = join(realpathSync(dirname(resolve(given))), relative(dirname(resolve(given)), resolve(given)));
    for (const one of isFile(path) ? [path] : filesIn(path, true)) {
      if (/\.[cm]?[jt]s$/.test(one)) add(one);
      else if (!local.has(one)) local.set(one, undefined);
    }
  }
  const paths = [...local.keys()];
  for (const addon of paths.filter((path) => path.endsWith('.node'))) {
    const builtFor = platformOf(addon, '');
    for (const [platform, device] of options.platforms)
      if (!suits(builtFor, platform))
        throw new LatticeError(
          'USAGE',
          `${addon} is built for ${builtFor}, but ${device} is ${platform}. Build it for that.`,
        );
  }
  const root = foldersAbove(dirname(entry)).find((at) =>
    paths.every((path) => path.startsWith(join(at, sep))),
  ) as string;
  const own = paths.map((source) => ({
    path: relative(root, source),
    source,
    ...(/\.m?ts$/.test(source) && { text: local.get(source)?.code + STRIPPED_MARK }),
  }));
  const packages = packageFiles(
    needed.map((one) => ({ ...one, from: relative(root, one.from) || '.' })),
    options,
  );
  return {
    entry: relative(root, entry),
    files: [...new Map([...own, ...packages].map((one) => [one.path, one])).values()],
  };
}

/** The file that `require` finds, or its error code. */
function required(specifier: string, from: string): string {
  try {
    return createRequire(from).resolve(specifier);
  } catch (error) {
    return String(errnoOf(error));
  }
}

function checkJson(file: string): void {
  try {
    JSON.parse(readFileSync(file, 'utf8').replace(/^\uFEFF/, ''));
  } catch (error) {
    throw invalid(`${file}: ${messageOf(error)}.`);
  }
}
