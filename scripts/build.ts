import { cpSync, globSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { build, type Plugin } from 'rolldown';
import { fingerprint, MANIFEST } from '../bin/launcher/entry.js';
import { bundledPackages, noticesOf } from '../core/licenses.ts';
import { bundleScript, loadAssets } from '../dashboards/console/http/assets.ts';
import { motesFile } from '../device-sim/replay/motes.ts';
import { buildShim } from '../firmware-shim/flash/shim-bundle.ts';
import packageJson from '../package.json' with { type: 'json' };
import { bundleForBrowsers, withoutSchemas } from './library.ts';
import { sbomOf } from './sbom.ts';

/*
 * Builds dist/: Node.js does not run TypeScript under node_modules, and a mesh starts much faster from a few large files than from
 * a thousand modules in each process. Data files stay beside their sources and are listed under "files" in package.json.
 */
const NOT_SOURCE = ['node_modules', 'dist', 'test', 'docs'];
/**
 * Libraries that are not bundled. `dependencies` are installed with the package, since they read their own files or are required
 * on first use. The bundler itself is needed only when running from source.
 */
const EXTERNAL = [...Object.keys(packageJson.dependencies), 'rolldown', 'bufferutil', 'utf-8-validate'].map(
  (name) => new RegExp(`^${name}(/|$)`),
);
/**
 * Libraries that are safe to bundle although they mention __dirname or import.meta: they do so only in comments, or for features
 * that Lattice does not use (log transports, forked tasks, gRPC servers).
 */
const BUNDLED_ANYWAY = /\/node_modules\/(commander|pino|thread-stream|node-cron|@grpc\/grpc-js)\//;

process.chdir(join(import.meta.dirname, '..'));
const folders = [...new Set(globSync('*/**/*.ts', { exclude: NOT_SOURCE }).map((file) => file.split('/')[0]))];
// Sources are fingerprinted before the build, so that an edit made during it marks the build as stale.
const sources = globSync(['lattice.ts', 'package{,-lock}.json', ...folders.map((folder) => `${folder}/**`)]);
const fingerprints = Object.fromEntries(sources.map((path) => [path, fingerprint(path)]));

rmSync('dist', { recursive: true, force: true });
const { output } = await build({
  input: './lattice.ts',
  platform: 'node',
  external: EXTERNAL,
  // modbus-serial's optional native add-on; core/base/serial opens ports without it.
  resolve: { alias: { serialport: false } },
  plugins: [
    sourceUrls(),
    pureCore(),
    etcdProtos(),
    lazyHttp(),
    lateZodCompiler(),
    withoutJsonSchemas(),
    oneByteSource(),
    checkRelocatable(),
  ],
  onLog(_level, { code, message }) {
    if (code === 'UNRESOLVED_IMPORT') throw new Error(message);
  },
  output: {
    dir: 'dist',
    // Use .mjs, since Node.js would look up package.json for each imported .js file.
    chunkFileNames: 'chunks/[name].mjs',
    keepNames: true,
    comments: false,
    // Silences deprecation warnings (mqtt's url.parse), which Node.js hides under node_modules but not in a checkout's bundle.
    intro: ({ isEntry }) => (isEntry ? 'process.noDeprecation ||= true;' : ''),
  },
});
// The library is one file of its own, since the chunks above mix device code with server code.
const library = await build({
  input: './library/index.ts',
  platform: 'node',
  external: EXTERNAL,
  logLevel: 'silent',
  plugins: [withoutGlobals(), withoutSchemas(), pureCore(), oneByteSource()],
  output: {
    file: 'dist/library/index.js',
    codeSplitting: false,
    comments: false,
    // The default, createRequire(import.meta.url), fails once a user bundles the library as CommonJS. Bundled libraries require only
    // Node.js's modules, and optional add-ons whose absence they catch.
    polyfillRequire: false,
    intro: `function require(id) {
  const found = process.getBuiltinModule(id);
  if (found === undefined) throw new Error('The library omits ' + id + '.');
  return found;
}`,
  },
});
await build({
  input: './library/testing.ts',
  platform: 'node',
  external: ['./index.ts'],
  makeAbsoluteExternalsRelative: false,
  output: { file: 'dist/library/testing.js', comments: false, paths: { './index.ts': './index.js' } },
});
const browser = await bundleForBrowsers();
writeFileSync('dist/library/browser.js', browser.code);
const shim = await buildShim();
writeFileSync('dist/shim.mjs', shim.code);
cpSync('node_modules/etcd3/proto', 'dist/etcd-proto', { recursive: true });
cpSync(motesFile(), 'dist/motes.csv');
writeFileSync('dist/console-assets.json', JSON.stringify([...loadAssets()]));
const page = await bundleScript();
writeFileSync('dist/console.js', page.code);
const modules = {
  lattice: [motesFile(), ...output.flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))],
  console: page.moduleIds,
  library: [...library.output[0].moduleIds, ...browser.moduleIds],
  shim: shim.moduleIds,
};
writeFileSync('dist/THIRD-PARTY-LICENSES', noticesOf(bundledPackages(Object.values(modules).flat())));
const bundles = Object.entries(modules).map(([part, ids]) => [part, bundledPackages(ids)]);
writeFileSync('dist/sbom.cdx.json', sbomOf(Object.fromEntries(bundles)));
writeFileSync(MANIFEST, JSON.stringify(fingerprints));

function urlOf(path: string): string {
  return `new URL(${JSON.stringify(path)}, import.meta.resolve('${packageJson.name}/package.json'))`;
}

/**
 * Keeps `import.meta.url` pointing at the source file's place in the package, so that data files are found. A module named by
 * `new URL('worker.ts', import.meta.url)` is built as an entry, and the URL points at the result.
 */
function sourceUrls(): Plugin {
  return {
    name: 'source-urls',
    transform: {
      filter: { id: /\.ts$/, code: 'import.meta.url' },
      handler(code, id) {
        return code
          .replace(/new URL\(\s*'([^']+\.ts)',\s*import\.meta\.url,?\s*\)/g, (_match, path: string) => {
            const worker = join(dirname(id), path);
            const fileName = relative('.', worker).replace(/\.ts$/, '.js');
            this.emitFile({ type: 'chunk', id: worker, fileName });
            return urlOf(`dist/${fileName}`);
          })
          .replaceAll('import.meta.url', `${urlOf(relative('.', id))}.href`);
      },
    },
  };
}

/**
 * Marks the modules of core/ that only declare things as free of side effects, so that a command loads just those that it uses. An import
 * from a folder's index.ts would otherwise build every zod schema of that folder, which is a third of a command's CPU time.
 */
function pureCore(): Plugin {
  const statement =
    /^(?!(?:import (?!')|(?:export|const|let|class|type|interface|async function|function)\b)|[\s})\]/>]|$)/m;
  const core = join(process.cwd(), 'core/');
  return {
    name: 'pure-core',
    transform: {
      filter: { id: /\/core\/.*\.ts$/ },
      handler: (code, id) => (id.startsWith(core) && !statement.test(code) ? { moduleSideEffects: false } : undefined),
    },
  };
}

/** etcd's client becomes a chunk that only `--etcd` loads. It then reads its protocol files from dist/. */
function etcdProtos(): Plugin {
  const path = `require('node:url').fileURLToPath(${urlOf('dist/etcd-proto/rpc.proto')})`;
  return {
    name: 'etcd-protos',
    transform: {
      filter: { id: /\/etcd3\/lib\/connection-pool\.js$/ },
      handler: (code) => code.replace(/`\$\{__dirname\}[^`]*`/, path),
    },
  };
}

/** Loads node:http as CommonJS, where its getters stay lazy. An ES import evaluates them all, which loads undici. */
function lazyHttp(): Plugin {
  return {
    name: 'lazy-http',
    resolveId: { filter: { id: /^node:http$/ }, handler: () => '\0lazy-http.cjs' },
    load: { filter: { id: /lazy-http\.cjs$/ }, handler: () => "module.exports = process.getBuiltinModule('http');" },
  };
}

/**
 * Patches zod to JIT-compile an object schema only after 32 uses. Most schemas, such as the configuration's, are used only once, so
 * compiling them would waste time.
 */
function lateZodCompiler(): Plugin {
  const warmUp = 'core.globalConfig.jitWarmup ?? 2;';
  return {
    name: 'late-zod-compiler',
    transform: {
      filter: { id: /\/zod\/v4\/core\/schemas\.js$/ },
      handler(code) {
        if (!code.includes(warmUp)) this.error('zod has changed how it compiles schemas.');
        return code.replace(warmUp, '32;');
      },
    },
  };
}

/** Stubs out Fastify's JSON Schema compilers, which are three quarters of its code; routes validate with zod instead. */
function withoutJsonSchemas(): Plugin {
  const stub =
    "module.exports = () => () => { throw new Error('The build omits JSON Schema; see scripts/build.ts.'); };";
  return {
    name: 'without-json-schemas',
    resolveId: {
      filter: { id: /^@fastify\/(ajv|fast-json-stringify)-compiler$/ },
      handler: () => '\0no-json-schema.cjs',
    },
    load: { filter: { id: /no-json-schema\.cjs$/ }, handler: () => stub },
  };
}

/** Keeps the library from sharing zod's configuration with its host, and omits mqtt.js's browser timers, which set a global. */
function withoutGlobals(): Plugin {
  return {
    name: 'without-globals',
    resolveId: { filter: { id: /^worker-timers$/ }, handler: () => '\0no-worker-timers.cjs' },
    load: { filter: { id: /no-worker-timers\.cjs$/ }, handler: () => 'module.exports = {};' },
    transform: {
      filter: { id: /\/node_modules\/zod\//, code: 'globalThis.__zod_' },
      handler: (code) => `const own = {};\n${code.replace(/globalThis(?=\)?\.__zod_)/g, 'own')}`,
    },
  };
}

/** Escapes characters beyond Latin-1, since even one makes V8 keep a file's source in memory at two bytes per character. */
function oneByteSource(): Plugin {
  const escaped = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return {
    name: 'one-byte-source',
    generateBundle(_options, files) {
      for (const file of Object.values(files)) {
        if (file.type !== 'chunk') continue;
        if (/(\\|String\.raw`[^`]*)[\u0100-\uffff]/.test(file.code))
          this.error(`An escape would change the meaning of ${file.fileName}.`);
        file.code = file.code.replace(/[\u0100-\uffff]/g, escaped);
      }
    },
  };
}

/** Fails the build for a dependency that would miss its files at run time. */
function checkRelocatable(): Plugin {
  return {
    name: 'check-relocatable',
    transform: {
      filter: {
        id: { include: /\/node_modules\/.*js$/, exclude: BUNDLED_ANYWAY },
        code: /__dirname|import\.meta\.(url|dirname)/,
      },
      handler(_code, id) {
        this.error(`${id} depends on its own location. Move its package to "dependencies".`);
      },
    },
  };
}
