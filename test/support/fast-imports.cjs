const { registerHooks, setSourceMapsSupport } = require('node:module');

// Stripping types keeps their positions, and looking for source maps slows every import and stack trace.
setSourceMapsSupport(false);

// Vitest reports each of the source's 20,000 imports to its main process, which only watch mode needs.
registerHooks({
  resolve: (specifier, context, next) =>
    /^\.\.?\/.*\.ts$/.test(specifier)
      ? { url: new URL(specifier, context.parentURL).href, format: 'module-typescript', shortCircuit: true }
      : next(specifier, context),
});
