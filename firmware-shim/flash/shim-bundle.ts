import { fileURLToPath } from 'node:url';
import { LatticeError } from '../../core/base/errors/index.ts';
import { bundledPackages, noticesOf } from '../../core/licenses.ts';
import { prebuilt } from '../../core/prebuilt.ts';

const ENTRY = fileURLToPath(new URL('../standalone.ts', import.meta.url));

let bundled: string | Promise<string> | undefined;

export async function bundleShim(): Promise<string> {
  bundled ??= prebuilt('shim.mjs') ?? buildShim().then(({ code }) => code);
  return bundled;
}

/** Bundles the source. The file is copied to devices on its own, so it ends with the licenses of its libraries. */
export async function buildShim(): Promise<{ code: string; moduleIds: string[] }> {
  const { rolldown } = await import('rolldown');
  // Omits modbus-serial's optional native add-on; core/base/serial opens ports without it. A deployed program needs no amaro.
  const resolve = { alias: { serialport: false as const, amaro: false as const } };
  // Drops the modules of core/ that an index.ts only re-exports: the HTTP poller's import of node:http alone costs megabytes.
  // core/net has a module that is imported for its side effect.
  const treeshake = { moduleSideEffects: (id: string) => !/\/core\/(?!net\/(?!tls\/)).*\.ts$/.test(id) };
  const bundle = await rolldown({ input: ENTRY, platform: 'node', resolve, treeshake, logLevel: 'silent' });
  try {
    const { output } = await bundle.generate({ format: 'esm', minify: true, codeSplitting: false });
    const [chunk, ...others] = output;
    if (others.length > 0) throw new LatticeError('INTERNAL', 'The shim could not be bundled into a single file.');
    const { moduleIds } = chunk;
    const notices = noticesOf(bundledPackages(moduleIds)).replaceAll('*/', '* /');
    // Escapes non-ASCII characters, since even one makes V8 store the source at two bytes per character.
    const code = `${chunk.code}\n/*! Lattice shim, Apache License 2.0. It includes:\n\n${notices}\n*/\n`.replace(
      /[\u0080-\uffff]/g,
      (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
    return { code, moduleIds };
  } finally {
    await bundle.close();
  }
}
