import { createHash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { DECODERS, HTTP_KINDS } from '../../../core/inputs/index.ts';
import { prebuilt } from '../../../core/prebuilt.ts';

export interface Asset {
  /** Base64 for a PNG image. */
  body: string;
  contentType: string;
  etag: string;
}

const WEB_DIR = fileURLToPath(new URL('../web/', import.meta.url));

/** Loads all assets but the script, keyed by URL path. Serving only these rules out path traversal. */
export function loadAssets(): Map<string, Asset> {
  const built = prebuilt('console-assets.json');
  if (built !== undefined) return new Map(JSON.parse(built));
  const read = (file: string): string => readFileSync(join(WEB_DIR, file), 'utf8');
  // Stylesheets in cascade order: the base, then the shared components, then the pages.
  const sheets = ['style.css', '{chart,components}/*.css', 'pages/**/*.css'].flatMap((pattern) =>
    globSync(pattern, { cwd: WEB_DIR }).sort(),
  );
  const uplot = readFileSync(createRequire(import.meta.url).resolve('uplot/dist/uPlot.min.css'), 'utf8');
  return new Map([
    ['/index.html', assetOf(read('index.html'), 'text/html; charset=utf-8')],
    ['/login.html', assetOf(read('login.html'), 'text/html; charset=utf-8')],
    ['/invite.html', assetOf(read('invite.html'), 'text/html; charset=utf-8')],
    ['/recover.html', assetOf(read('recover.html'), 'text/html; charset=utf-8')],
    ['/icon.svg', assetOf(read('icon.svg'), 'image/svg+xml')],
    ['/icon.png', assetOf(readFileSync(join(WEB_DIR, 'icon.png'), 'base64'), 'image/png')],
    ['/manifest.json', assetOf(read('manifest.json'), 'application/manifest+json')],
    ['/style.css', assetOf([uplot, ...sheets.map(read)].join('\n'), 'text/css; charset=utf-8')],
  ]);
}

let script: Promise<Asset> | undefined;

/** /app.js. A checkout without a build bundles it on the first request, so that startup does not wait for it. */
export function loadScript(): Promise<Asset> {
  script ??= (async () =>
    assetOf(prebuilt('console.js') ?? (await bundleScript()).code, 'text/javascript; charset=utf-8'))();
  return script;
}

export async function bundleScript(): Promise<{ code: string; moduleIds: string[] }> {
  const { build } = await import('rolldown');
  const DECODER_TITLES = JSON.stringify(Object.fromEntries(DECODERS.map(({ name, title }) => [name, title])));
  const HTTP_TITLES = JSON.stringify(Object.entries(HTTP_KINDS).map(([name, { title }]) => [name, title]));
  const { output } = await build({
    input: join(WEB_DIR, 'main.tsx'),
    platform: 'browser',
    tsconfig: false,
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' }, define: { DECODER_TITLES, HTTP_TITLES } },
    plugins: [
      { name: 'operations', load: { filter: { id: /core[\\/]operations[\\/][\w-]+\.ts$/ }, handler: routesOnly } },
      {
        name: 'zones',
        resolveId: { filter: { id: /\/time\/zones\.ts$/ }, handler: () => join(WEB_DIR, 'time-zones.ts') },
      },
    ],
    write: false,
    onLog(_level, { code, message }) {
      if (code === 'UNRESOLVED_IMPORT') throw new Error(message);
    },
    output: { format: 'esm', minify: true, codeSplitting: false },
  });
  return output[0];
}

/** A module of core/operations with only its numbers and each operation's method and path, which keeps zod and the schemas out of the browser. */
async function routesOnly(file: string): Promise<string> {
  const exported: Record<string, object> = await import(pathToFileURL(file).href);
  return Object.entries(exported)
    .filter(([, area]) => typeof area === 'number' || Object.values(area).some((op) => op?.console))
    .map(([name, area]) => `export const ${name} = ${JSON.stringify(area, [...Object.keys(area), 'method', 'path'])};`)
    .join('\n');
}

function assetOf(body: string, contentType: string): Asset {
  return { body, contentType, etag: `"${createHash('sha256').update(body).digest('base64url').slice(0, 16)}"` };
}
