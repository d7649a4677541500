import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { VERSION } from '../../core/version.ts';
import { loadAssets, loadScript } from '../../dashboards/console/http/assets.ts';
import { BOOT_FILES, makePiImage } from '../firmware-shim/flash/pi-image.ts';
import { eventually } from '../support/eventually.ts';
import { freePortBase } from '../support/free-port.ts';
import { TestCommand } from '../support/in-process/index.ts';
import {
  copyCheckout,
  INSTALL_TIMEOUT_MS,
  installLattice,
  packTarball,
  runAsUser,
} from '../support/installed-package.ts';
import { TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { IS_FULL } from '../support/tier.ts';
import { describeBackend } from './backend.ts';
import { describeFirstDevice } from './first-device.ts';
import { describeLibrary } from './library.ts';
import { describeOwnDevice } from './own-device.ts';
import { describeUserTools } from './user-tools.ts';

vi.setConfig({ testTimeout: INSTALL_TIMEOUT_MS, hookTimeout: INSTALL_TIMEOUT_MS });

const ROOT = join(import.meta.dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'lattice-package-'));
const project = join(folder, 'a project');
const installed = join(project, 'node_modules/lattice-mesh');
let tarball: string;
let lattice: string;

const output = async (program: string, ...args: string[]): Promise<string> =>
  (await runAsUser(project, program, ...args)).stdout;

beforeAll(async () => {
  // Except in `test:full`, save time by packing the existing build. `npm ci` made it with the same script that `npm pack` would run.
  tarball = await packTarball(folder, { reuseBuild: !IS_FULL });
  lattice = await installLattice(project, { spec: tarball });
  // The package must not depend on the build directory.
  rmSync(join(folder, 'source'), { recursive: true });
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Asserts that the executable reports its version, and replays a shipped scenario to the same readings as the source. */
async function expectWorking(executable: string): Promise<void> {
  expect(await output(executable, '--version')).toBe(`${VERSION}\n`);
  const sim = ['sim', 'device-sim/scenarios/demo.yaml', '--dry-run', '--readings', '50', '--hash'];
  const hash = await output(executable, ...sim);
  expect(hash).toMatch(/[0-9a-f]{64}/);
  expect(hash).toBe((await new TestCommand(sim).ended).stdout);
}

test('ships the data files and licenses, and neither tests nor TypeScript source', () => {
  const declarations = ['index', 'shared', 'testing'].map((name) => `dist/library/${name}.d.ts`);
  expect(
    globSync(['test', '**/*.ts'], { cwd: installed, exclude: ['node_modules', 'library/examples'] }).sort(),
  ).toEqual(declarations);
  // They import only each other, so that a user needs no other package, and a release's can be kept as fixtures.
  const types = declarations.map((file) => readFileSync(join(installed, file), 'utf8')).join('\n');
  expect(new Set(types.match(/(?<=^(?:import|export) .* from ["'])[^"']+/gm))).toEqual(new Set(['./shared.js']));
  const data = globSync('*/**/*.{json,yaml,csv,env,sh,service,path,conf}', {
    cwd: ROOT,
    exclude: ['node_modules', 'test', 'dist', 'scripts'],
  });
  expect(data).toContain('dashboards/grafana/generated/lattice-fleet.json');
  expect(data).toContain('dashboards/grafana/generated-embedded/lattice-fleet.json');
  const assets = JSON.parse(readFileSync(join(installed, 'dist/console-assets.json'), 'utf8'));
  const bundled = assets.map(([path]: [string]) => `dashboards/console/web${path}`);
  expect(data.filter((file) => !existsSync(join(installed, file)) && !bundled.includes(file))).toEqual([]);
  expect(readFileSync(join(installed, 'dist/THIRD-PARTY-LICENSES'), 'utf8')).toMatch(/^aedes \S+ \(MIT\)/m);
});

test('lists every bundled library in the SBOM, with its license text in the package and in the shim', () => {
  const read = (file: string) => readFileSync(join(installed, 'dist', file), 'utf8');
  const { components } = JSON.parse(read('sbom.cdx.json'));
  const titles = (part: RegExp) =>
    components
      .filter(({ properties }) => properties.some(({ value }) => part.test(value)))
      .map(({ name, version, licenses }) => `${name} ${version} (${licenses[0].expression})`);
  for (const [text, part] of [
    [read('THIRD-PARTY-LICENSES'), /lattice|console|library|shim/],
    [read('shim.mjs').split('It includes:\n\n')[1], /shim/],
  ]) {
    const notices = text.split('\n\n----------\n\n');
    expect(notices.map((notice) => notice.split('\n')[0]).sort()).toEqual(titles(part).sort());
    expect(notices.filter((notice) => !/warrant/i.test(notice))).toEqual([]);
    expect(text).toMatch(/^zod \S+ \(MIT\)$/m);
  }
  expect(titles(/node_modules/)).toContainEqual(expect.stringMatching(/^protobufjs /));
});

test('installs few packages, and no bundler', () => {
  const packages = globSync('{*,@*/*}/package.json', { cwd: join(project, 'node_modules') }).map(dirname);
  expect(packages).toContain('lattice-mesh');
  expect(packages).not.toContain('rolldown');
  expect(packages.length).toBeLessThan(30);
});

test('runs a codec, with the WebAssembly and the Buffer that it installs', async () => {
  const codec = join(folder, 'decoder.js');
  writeFileSync(codec, 'const Decoder = (bytes) => ({ level: Buffer.from(bytes).readInt16BE(0) });');
  const decoded = await output(lattice, 'decode', 'soil/a', 'ff38', '--hex', '--codec', codec, '--json');
  expect(JSON.parse(decoded).devices[0].fields).toMatchObject({ level: -200 });
});

test('exports the library and the test site, with the names of their sources, and no internal path', async () => {
  const exported = (path: string) =>
    output(process.execPath, '-e', `console.log(...Object.keys(await import('${path}')))`);
  const names = (source: object): string => `${Object.keys(source).join(' ')}\n`;
  expect(await exported('lattice-mesh')).toBe(names(await import('../../library/index.ts')));
  expect(await exported('lattice-mesh/testing')).toBe(names(await import('../../library/testing.ts')));
  await expect(exported('lattice-mesh/broker')).rejects.toThrow('ERR_PACKAGE_PATH_NOT_EXPORTED');
});

test('runs the demo: replayed readings, console assets and forked simulators', async () => {
  const mesh = await TestMesh.prepare(folder);
  onTestFinished(() => mesh.destroy());
  mesh.entry = lattice;
  await mesh.up('--brokers', '1', '--gateways', '1', '--devices', '1');
  const { username, password, store, console } = mesh.endpoints;
  const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
  const get = async (path: string, base: string): Promise<string> =>
    (await fetch(new URL(path, base), { headers })).text();

  await eventually(
    async () => expect(await get(`/query?db=${store.db}&q=SHOW SERIES`, store.url)).toContain('mote'),
    60_000,
    500,
  );
  for (const [path, { body }] of loadAssets().set('/app.js', await loadScript())) {
    if (!path.endsWith('.html'))
      expect(await get(path, console), path).toBe(
        path.endsWith('.png') ? Buffer.from(body, 'base64').toString() : body,
      );
  }
  const scenario = join(folder, 'forked.yaml');
  writeFileSync(
    scenario,
    readFileSync(join(installed, 'device-sim/scenarios/demo.yaml'), 'utf8').replace(/prefix: /g, 'prefix: forked-'),
  );
  const sim = [
    'sim',
    scenario,
    '--data',
    mesh.dataDir,
    '--processes',
    '2',
    '--devices',
    '2',
    '--readings',
    '4',
    '--json',
  ];
  expect(JSON.parse(await output(lattice, ...sim))).toMatchObject({ acknowledged: 4 });
  expect(await mesh.interrupt()).toBe(0);
  for (const log of globSync(join(mesh.dataDir, 'logs/*'))) {
    expect(readFileSync(log, 'utf8')).not.toMatch(/Cannot find|is not defined|Warning:/);
  }
});

describeLibrary(project);
describeUserTools(project);
describeOwnDevice(project);
describeBackend(project, () => lattice);
describeFirstDevice(() => lattice);

test('writes a shim bundle that runs on its own', async () => {
  const bundle = join(folder, 'shim.mjs');
  await output(lattice, 'shim', '--bundle', bundle);
  expect(await output(process.execPath, bundle, '--once')).toMatch(/load/);
});

describeWithPeers('flash from the package', ['mcopy', 'fsck.fat', 'sfdisk'], () => {
  test('finds the card scripts', async () => {
    const image = await makePiImage(join(folder, 'pi.img'), BOOT_FILES.firstrun);
    // The start of an ELF header for AArch64.
    writeFileSync(join(project, 'arm-node'), `\x7fELF${'\0'.repeat(14)}\xb7\0`, 'latin1');
    writeFileSync(join(project, 'password'), 'a-device-password');
    const options =
      '--name pi --site home --broker mqtt://192.0.2.1:1883 --password-file password --node-binary arm-node --cache cache';
    expect(await output(lattice, 'flash', image, 'card.img', ...options.split(' '), '--dry-run')).toContain(
      'install.sh',
    );
  });
});

test('runs from a local install, with its exit codes', async () => {
  await expectWorking(lattice);
  await expect(output(lattice, '--no-such-option')).rejects.toMatchObject({ code: 2 });
});

test('shows a timeline of real processes [full]', async () => {
  const printed = await output(lattice, 'chaos', '--show', 'buffering', '--port-base', `${await freePortBase()}`);
  expect(printed).toContain('returns 500 readings: 0 missing, 0 twice');
});

test('runs from a global install [full]', async () => {
  await expectWorking(await installLattice(join(folder, 'global'), { spec: tarball, global: true }));
});

/** Removes the tests and their largest tools, which are most of what npm would install before it builds a git URL. */
function removeTests(checkout: string): void {
  rmSync(join(checkout, 'test'), { recursive: true });
  const file = join(checkout, 'package.json');
  const manifest = JSON.parse(readFileSync(file, 'utf8'));
  const tools = ['@biomejs/biome', 'axe-core', 'fast-check', 'playwright-core', 'vitest'];
  const peers = ['@automerge/automerge', '@grafana/data', 'loro-crdt', 'oidc-provider', 'yjs'];
  for (const name of [...tools, ...peers]) delete manifest.devDependencies[name];
  writeFileSync(file, JSON.stringify(manifest));
}

// Only `test:full` runs this test: it needs a slow dependency install and build, and then repeats the checks of the tests above.
if (IS_FULL)
  test('runs from a git URL', async () => {
    const repository = join(folder, 'repository');
    await copyCheckout(repository);
    removeTests(repository);
    const git = ['-c', 'user.name=test', '-c', 'user.email=test@example.org', '-c', 'commit.gpgsign=false'];
    for (const command of ['init -q', 'add -A', 'commit -qm test'])
      await runAsUser(repository, 'git', ...git, ...command.split(' '));
    await expectWorking(await installLattice(join(folder, 'from-git'), { spec: `git+file://${repository}` }));
  });
