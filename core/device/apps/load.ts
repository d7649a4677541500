import { existsSync, readFileSync, realpathSync } from 'node:fs';
import module from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { type DeviceDefinition, defineDevice, placeOf } from '../definition/index.ts';
import { STRIPPED_MARK, typeStripper } from './strip-types.ts';

const PACKAGE = 'lattice-mesh';
/** The URLs of the user's own modules. */
const own = new Set<string>();
let library: string | undefined;
/** Set if this Node.js does not strip types itself. */
let strip: ((text: string, file: string) => string) | undefined;

/**
 * Imports a definition, which may be TypeScript. `libraryAs` is the URL of a module that replaces `lattice-mesh`, in npm packages
 * too. Throws CONFIG_UNREADABLE or DEVICE_DEFINITION_INVALID.
 */
export async function loadDefinition(file: string, libraryAs?: string): Promise<DeviceDefinition> {
  library = libraryAs;
  if (!existsSync(file)) {
    const remedy = 'Check the path. `lattice sim --init` writes an example.';
    throw new LatticeError('CONFIG_UNREADABLE', `${file} does not exist.`, { remedy });
  }
  const url = pathToFileURL(realpathSync(file)).href;
  if (!process.features.typescript) strip ??= await typeStripper();
  if (own.size === 0) module.registerHooks({ resolve, load });
  own.add(url);
  const invalid = (cause: unknown, place = file): LatticeError => {
    const message = `${place}: ${messageOf(cause).replace(/\.?$/, '.')}`;
    const advice = message.includes('does not provide an export named') ? ' If it is a type, use `import type`.' : '';
    return new LatticeError('DEVICE_DEFINITION_INVALID', message + advice, { cause });
  };
  const { default: exported } = await import(url).catch((error) => Promise.reject(invalid(error, placeIn(error))));
  if (typeof exported !== 'object') throw invalid('It needs `export default defineDevice({ … })`');
  try {
    return defineDevice(exported);
  } catch (error) {
    throw invalid(error);
  }
}

/**
 * Lets the user's modules run in any folder. `lattice-mesh` is this installation, a `.ts` file is an ES module whatever package.json
 * says, and `./name` or `./name.js` finds `./name.ts`, as in TypeScript.
 */
const resolve: module.ResolveHookSync = (specifier, context, next) => {
  const { parentURL = '' } = context;
  if (specifier === PACKAGE && library !== undefined) return { url: library, shortCircuit: true };
  if (!own.has(parentURL) && !own.has(specifier)) return next(specifier, context);
  if (specifier === PACKAGE) return { url: libraryUrl(), shortCircuit: true };
  const isRelative = /^\.\.?\//.test(specifier);
  const typed = specifier.replace(/(?:\.(m?)js)?$/, '.$1ts');
  const exists = (path: string): boolean => existsSync(new URL(path, parentURL));
  const found = next(isRelative && !exists(specifier) && exists(typed) ? typed : specifier, context);
  if (!isRelative && !own.has(specifier)) return found;
  own.add(found.url);
  return found.url.endsWith('.ts') ? { ...found, format: 'module-typescript' } : found;
};

const load: module.LoadHookSync = (url, context, next) => {
  if (!own.has(url) || !/\.m?ts$/.test(url)) return next(url, context);
  const text = readFileSync(new URL(url), 'utf8');
  const source = text.endsWith(STRIPPED_MARK) ? text : strip?.(text, fileURLToPath(url));
  return source === undefined ? next(url, context) : { format: 'module', source, shortCircuit: true };
};

/** A missing module's error names its importer, and its stack has only the loader's frames. */
const placeIn = (error: unknown): string | undefined =>
  /MODULE_NOT_FOUND/.test(errnoOf(error) ?? '') ? undefined : placeOf(error);

/** A checkout has the library's source, and an installation only its bundle. */
function libraryUrl(): string {
  const urls = ['library/index.ts', 'dist/library/index.js'].map(
    (path) => new URL(`../../../${path}`, import.meta.url),
  );
  return String(urls.find((url) => existsSync(url)));
}
