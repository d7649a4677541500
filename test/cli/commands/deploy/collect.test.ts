import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { collectProgram } from '../../../../cli/commands/deploy/collect.ts';
import { packApp, unpackApp } from '../../../../core/device/apps/index.ts';

const DEFINITION = '\nexport default { metrics: {}, start() {} };';
const elf = (machine: number) =>
  Buffer.concat([Buffer.from('7f454c460201', 'hex')], 18).toString('latin1') + String.fromCharCode(machine, 0);
const [X64, ARM64, MAC] = [elf(62), elf(183), '\xcf\xfa\xed\xfe\x0c\0\0\x01'];

/** Writes files, manifests (objects) and symbolic links (`-> TARGET`), and collects app/main.ts. */
function collect(tree: Record<string, string | object>, include: string[] = []) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lattice-collect-')));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, contents] of Object.entries(tree)) {
    const text = typeof contents === 'string' ? contents : JSON.stringify(contents);
    mkdirSync(dirname(join(root, path)), { recursive: true });
    if (text.startsWith('-> ')) symlinkSync(join(root, text.slice(3)), join(root, path));
    else
      writeFileSync(
        join(root, path),
        text + (path === 'app/main.ts' && !text.includes('default') ? DEFINITION : ''),
        'latin1',
      );
  }
  const warnings: string[] = [];
  const program = collectProgram(join(root, 'app/main.ts'), {
    include: include.map((path) => join(root, path)),
    platforms: new Map([['linux arm64', 'gh-1']]),
    warn: (text) => warnings.push(text),
  });
  return { ...program, root, warnings, paths: program.files.map(({ path }) => path).sort() };
}

it('collects each kind of local import, and nothing else', () => {
  const { entry, paths, warnings } = collect(
    {
      'app/main.ts': `\xef\xbb\xbfimport 'lattice-mesh';\r\nimport 'node:fs'; import 'os'; import type { T } from './types.ts';
        import { a } from './a.js'; import '../shared/b'; import './old.cjs'; import '#alias'; // import './comment.ts'
        const later = () => [import(\`./hardware.ts\`), import(a), "import './text.ts'"];`,
      'app/a.ts': `export { default as a } from './table.json' with { type: 'json' }; import './main.ts';`,
      'app/old.cjs': `require('./lib'); try { require('absent'); } catch {} return;`,
      'app/package.json': { imports: { '#alias': './aliased.js' } },
      'app/table.json': '[]',
      ...Object.fromEntries(
        ['types.ts', 'hardware.ts', 'aliased.js', 'lib/index.js', '.env', 'data/x.csv', 'data/.env'].map((name) => [
          `app/${name}`,
          '',
        ]),
      ),
      'shared/b.ts': '',
    },
    ['app/data'],
  );
  expect(entry).toBe('app/main.ts');
  expect(paths.join(' ')).toBe(
    'app/a.ts app/aliased.js app/data/x.csv app/hardware.ts app/lib/index.js app/main.ts app/old.cjs app/package.json app/table.json shared/b.ts',
  );
  expect(warnings).toEqual([expect.stringContaining('old.cjs:1 imports absent'), expect.stringContaining('--include')]);
});

it('lays out hoisted, nested, pnpm and workspace packages so that each finds its own versions', async () => {
  const pkg = (at: string, code: string, manifest = {}) => ({
    [`${at}/package.json`]: manifest,
    [`${at}/index.js`]: `module.exports = ${code};`,
  });
  const needsC = { dependencies: { c: '*', 'lattice-mesh': '*' }, optionalDependencies: { absent: '*' } };
  const { root, entry, files, paths } = collect({
    'app/main.ts': `import a from 'a'; import b from '@s/b'; import p from 'p'; import w from 'w'; console.log(a, b, p, w);`,
    ...pkg('node_modules/a', `require('c')`, needsC),
    ...pkg('node_modules/c', '1'),
    ...pkg('node_modules/unused', '0'),
    ...pkg('app/node_modules/@s/b', `require('c')`, needsC),
    ...pkg('app/node_modules/@s/b/node_modules/c', '2'),
    ...pkg('node_modules/.pnpm/p@1/node_modules/p', `require('c')`, needsC),
    ...pkg('node_modules/.pnpm/c@3/node_modules/c', '3', { dependencies: { p: '*' } }),
    'node_modules/.pnpm/p@1/node_modules/c': '-> node_modules/.pnpm/c@3/node_modules/c',
    'node_modules/p': '-> node_modules/.pnpm/p@1/node_modules/p',
    ...pkg('packages/w', `require('c')`, { peerDependencies: { c: '*' } }),
    'packages/w/.env': 'SECRET=1',
    'node_modules/w': '-> packages/w',
  });
  expect(paths.filter((path) => /unused|\.env/.test(path))).toEqual([]);
  const to = mkdtempSync(join(tmpdir(), 'lattice-unpacked-'));
  onTestFinished(() => rmSync(to, { recursive: true }));
  await packApp(entry, files, join(root, 'archive'));
  await unpackApp(join(root, 'archive'), to);
  expect(execFileSync(process.execPath, [join(to, entry)], { encoding: 'utf8', env: {} })).toBe('1 2 3 1\n');
});

const usesN = { 'app/main.ts': `import 'n';` };
const variants = {
  optionalDependencies: { 'n-linux-x64-gnu': '1.0.0', 'n-linux-arm64-musl': '1.0.0', 'n-linux-arm64-gnu': '1.0.0' },
};
const installed = { 'node_modules/n/package.json': variants, 'node_modules/n-linux-x64-gnu/n.node': X64 };

it.each<[Record<string, string | object>, RegExp]>([
  [{ 'app/main.ts': `\nimport './gone.ts';` }, /main.ts:2 imports \.\/gone.ts, which does not exist/],
  [{ 'app/main.ts': `() => import('onoff');` }, /Run `npm install onoff`/],
  [{ 'app/main.ts': `import 'n/gone.js';`, 'node_modules/n/index.js': '' }, /n\/gone.js, which does not exist/],
  [{ 'app/main.ts': `import '/opt/x.js';` }, /not a relative path/],
  [
    { 'app/main.ts': `import { T } from './t.ts';`, 'app/t.ts': 'export type T = 1; export const a = 1;' },
    /use `import type`/,
  ],
  [{ 'app/main.ts': `import './t.ts';`, 'app/t.ts': '\nconst a = ;' }, /t.ts:2: /],
  [{ 'app/main.ts': `import './t.js';`, 'app/t.js': '\nconst a = ;' }, /t.js:2: /],
  [{ 'app/main.ts': `require('./t.json');`, 'app/t.json': '{' }, /t.json: /],
  [{ ...usesN, 'node_modules/n/package.json': { main: 'n.ts' }, 'node_modules/n/n.ts': '' }, /by a relative path/],
  [{ 'app/main.ts': '// no default' }, /It needs `export default defineDevice/],
  [{ 'app/main.ts': 'export default () => {};' }, /It needs/],
  [{ 'app/main.ts': 'export default defineDevice({ metrics: {} });' }, /It needs/],
  [{ ...usesN, 'node_modules/n/package.json': { dependencies: { m: '*' } } }, /n needs m, which is not installed/],
  [{ ...usesN, 'node_modules/n/build/Release/n.node': X64 }, /n is built for linux x64, but gh-1 is linux arm64\. Run/],
  [{ ...usesN, 'node_modules/n/n.node': MAC }, /built for darwin arm64/],
  [{ ...usesN, 'node_modules/n/prebuilds/android-arm64/n.node': ARM64 }, /built for android arm64/],
  [
    { ...usesN, 'node_modules/n/package.json': { dependencies: { m: '*' } }, 'node_modules/m/m.node': 'MZ' },
    /m is built for win32/,
  ],
  [
    {
      ...usesN,
      'node_modules/n/package.json': { dependencies: { 'm-linux-x64': '*' } },
      'node_modules/m-linux-x64/m.node': X64,
    },
    /m-linux-x64 is built/,
  ],
  [{ ...usesN, ...installed }, /npm install --force n-linux-arm64-gnu@1.0.0/],
  [{ 'app/main.ts': `require('./own.node');`, 'app/own.node': X64 }, /own.node is built for linux x64/],
])('refuses %j', (tree, message) => {
  expect(() => collect(tree)).toThrow(message);
});

it.each<[Record<string, string | object>, string[]]>([
  [
    { 'node_modules/n/build/n.node': X64, 'node_modules/n/prebuilds/n.node': ARM64 },
    ['node_modules/n/prebuilds/n.node'],
  ],
  [{ ...installed, 'node_modules/n-linux-arm64-gnu/n.node': ARM64 }, ['node_modules/n-linux-arm64-gnu/n.node']],
  [
    { 'node_modules/n/package.json': { optionalDependencies: { fsevents: '*' } }, 'node_modules/fsevents/f.node': MAC },
    [],
  ],
])('sends only the addons that suit the device, of %j', (tree, addons) => {
  expect(collect({ ...usesN, ...tree }).paths.filter((path) => path.endsWith('.node'))).toEqual(addons);
});
