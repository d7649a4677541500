const { registerHooks, setSourceMapsSupport } = require('node:module');

// Stripping types keeps their positions, and looking for source maps slows every import and stack trace.
setSourceMapsSupport(false);

const ROOT = require('node:url').pathToFileURL(`${__dirname}/../../`).href;
/** The packages that the source and the tests import. They all resolve from the one node_modules folder. */
const packages = new Map();

// Vitest reports each of the source's 20,000 imports to its main process, which only watch mode needs.
registerHooks({
  resolve(specifier, context, next) {
    const { parentURL, conditions } = context;
    if (specifier.startsWith('node:')) return { url: specifier, format: 'builtin', shortCircuit: true };
    if (/^\.\.?\/.*\.ts$/.test(specifier))
      return { url: new URL(specifier, parentURL).href, format: 'module-typescript', shortCircuit: true };
    const isOurs = parentURL?.startsWith(ROOT) && parentURL.endsWith('.ts');
    if (!isOurs || !/^[@a-z][^:]*$/.test(specifier)) return next(specifier, context);
    const resolve = () => ({ ...next(specifier, context), shortCircuit: true });
    return { ...packages.getOrInsertComputed(`${specifier} ${[...conditions]}`, resolve) };
  },
});
