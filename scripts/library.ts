import { fileURLToPath, pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { build, type Plugin } from 'rolldown';
import type { Operation } from '../core/clients/gateway-client/index.ts';

/**
 * Reduces the files of core/operations to their constants, and to what a client needs of each operation. Their schemas import much of
 * the server, which a device should not load and a browser cannot.
 */
export function withoutSchemas(): Plugin {
  const keysOf = (schema: unknown) =>
    schema && { shape: Object.fromEntries(Object.keys(Object(schema).shape ?? {}).map((key) => [key, true])) };
  const reduced = (value: unknown): unknown => {
    if (typeof value === 'function') return undefined;
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(reduced);
    if (value.constructor !== Object) return undefined;
    if (!('isIdempotent' in value && 'path' in value))
      return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, reduced(each)]));
    const { name, method, path, isIdempotent, isDeduplicated, timeoutMs, responseType, query, body } =
      value as Operation;
    const all = {
      name,
      method,
      path,
      isIdempotent,
      isDeduplicated,
      timeoutMs,
      responseType,
      query: keysOf(query),
      body: body && {},
    };
    return Object.fromEntries(Object.entries(all).filter(([, each]) => each !== undefined));
  };
  const handler = async (file: string): Promise<string> =>
    Object.entries(await import(pathToFileURL(file).href))
      .map(([name, value]) => [name, reduced(value)])
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `export const ${name} = ${inspect(value, { depth: null, maxArrayLength: null })};`)
      .join('\n');
  return { name: 'without-schemas', load: { filter: { id: /core[\\/]operations[\\/][\w.-]+\.ts$/ }, handler } };
}

/** The site's client for web pages, as one module. Fails if it would need anything of Node.js. */
export async function bundleForBrowsers() {
  const { output } = await build({
    input: fileURLToPath(new URL('../library/browser.ts', import.meta.url)),
    platform: 'browser',
    external: /^node:/,
    // A folder's index.ts also exports code for Node.js, which must be dropped with its imports.
    treeshake: { moduleSideEffects: (id) => id.includes('/node_modules/') },
    plugins: [withoutSchemas()],
    write: false,
    output: { codeSplitting: false, minify: true },
  });
  const [bundle] = output;
  const needed = [
    ...bundle.imports,
    ...(bundle.code.match(/\bBuffer\.\w+|\bprocess\.(?:env|getBuiltinModule)/g) ?? []),
  ];
  if (needed.length > 0) throw new Error(`The library for browsers uses ${[...new Set(needed)].join(', ')}.`);
  return bundle;
}

/** Generates the package's types from the source. They include zod's, so a user needs no other package. */
export async function buildTypes(): Promise<void> {
  // No public type uses zod's translations, which the plugin cannot read.
  const warn = (message: unknown) => String(message).includes('/locales/') || console.warn(message);
  const { dts } = await import('rolldown-plugin-dts');
  await build({
    input: { index: './library/index.ts', testing: './library/testing.ts' },
    external: (id) => /^[@a-z]/.test(id) && !/^zod(\/|$)/.test(id),
    treeshake: { moduleSideEffects: false },
    logLevel: 'silent',
    plugins: [
      dts({
        dtsOnly: true,
        tsconfig: 'scripts/tsconfig.types.json',
        logger: { info() {}, warn, error: console.error },
      }),
    ],
    output: {
      dir: 'dist/library',
      chunkFileNames: 'shared.d.ts',
      postBanner: '/// <reference lib="esnext.disposable" />',
    },
  });
}

if (import.meta.main) await buildTypes();
