import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { entryOf, fingerprint, MANIFEST } from '../../bin/launcher/entry.js';
import { installNode } from '../../bin/launcher/install.js';
import { officialSource, RELEASE } from '../../bin/launcher/sources.js';
import { eventually } from '../support/eventually.ts';

const RUN = join(import.meta.dirname, '../../bin/run.js');
/** Makes the first process report Node.js 20, but not the one that it launches. */
const PRETEND_OLD = `if (!process.env.LATTICE_LAUNCHER_PID) Object.defineProperty(process.versions, 'node', { value: '20.0.0' });`;
const WAIT = `console.log('ready'); process.stdin.resume();`;

let folder: string;
let home: string;
let server: Server;
let mirror: string;
let respond: (response: ServerResponse) => void;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'lattice launcher-'));
  home = join(folder, `lattice/node-26-${process.platform}-${process.arch}`);
  respond = (response) => response.writeHead(404).end();
  server = createServer((_request, response) => respond(response)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  mirror = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});

afterEach(() => {
  server.close().closeAllConnections();
  rmSync(folder, { recursive: true, force: true });
});

function write(name: string, text: string): string {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** A conda client that logs its call and links this Node.js into the prefix. */
function fakeConda(client = 'micromamba'): void {
  const install = `/bin/mkdir -p "$5/bin" && /bin/ln -s "${process.execPath}" "$5/bin/node"`;
  write(`path/${client}`, `#!/bin/sh\necho "$*" >>"${folder}/calls"\necho noise\n${install}`);
}

let programs = 0;

/** Runs a program through the launcher, in a process group of its own. */
function launch(program: string, { isOld = true, args = [] as string[] } = {}) {
  const preload = isOld ? [`--import=data:text/javascript,${PRETEND_OLD}`] : [];
  const child = spawn(process.execPath, [...preload, RUN, write(`${programs++}.mjs`, program), ...args], {
    env: { PATH: join(folder, 'path'), XDG_CACHE_HOME: folder, LATTICE_NODE_MIRROR: mirror },
    detached: true,
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].on('data', (chunk) => {
      output[name] += chunk;
    });
  }
  const ended = once(child, 'close').then(([code, signal]) => ({ code, signal, ...output }));
  return { child, ended, printed: () => once(child.stdout, 'data') };
}

describe('choosing Node.js', () => {
  test('uses the running one when it is new enough', async () => {
    const { child, ended } = launch('console.log(process.pid)', { isOld: false });
    expect(await ended).toMatchObject({ code: 0, stdout: `${child.pid}\n`, stderr: '' });
  });

  test.each(['micromamba', 'mamba', 'conda'])('installs with %s, reporting on stderr only', async (client) => {
    fakeConda(client);
    const { ended } = launch('console.log(process.argv.slice(2).join("|")); process.exit(7)', {
      args: ['a b', '--json'],
    });
    expect(await ended).toMatchObject({
      code: 7,
      stdout: 'a b|--json\n',
      stderr: expect.stringContaining(`conda-forge with ${client}`),
    });
  });

  test('concurrent first runs install once, and later runs are silent', async () => {
    fakeConda();
    const results = await Promise.all([1, 2, 3].map(() => launch('').ended));
    expect(results.map(({ code }) => code)).toEqual([0, 0, 0]);
    expect(await launch('').ended).toMatchObject({ code: 0, stderr: '' });
    expect(readFileSync(join(folder, 'calls'), 'utf8')).toMatch(/^create .* --channel conda-forge nodejs=26\n$/);
  });

  test('names every failed source and what to install', async () => {
    write('path/conda', '#!/bin/sh\necho offline >&2; exit 1');
    respond = (response) => response.end('not the release');
    const { code, stdout, stderr } = await launch('').ended;
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
    expect(stderr).toMatch(/with conda: offline\n.*SHA-256 mismatch.*\nInstall Node.js 26 .*\n$/);
    expect(readdirSync(home)).toEqual([]);
  });

  test.each(['SIGINT', 'SIGKILL'] as const)('recovers from %s during a download', async (signal) => {
    const { child, ended } = launch('');
    respond = (response) => response.write('a beginning', () => child.kill(signal));
    expect(await ended).toMatchObject({ signal });
    if (signal === 'SIGKILL') utimesSync(join(home, 'lock'), 0, 0);
    else expect(readdirSync(home)).toEqual([]);
    fakeConda();
    expect(await launch('').ended).toMatchObject({ code: 0 });
    expect(readdirSync(home)).toEqual([expect.stringMatching(/^install-/), 'node']);
  });
});

describe('the official release', () => {
  /** Serves an archive laid out as the official one, and installs from it after a source that fails. */
  function install(script: string, isTruncated = false): Promise<void> {
    const name = `node-${RELEASE}-linux-x64`;
    write(`${name}/bin/node`, `#!/bin/sh\n${script}`);
    const archive = execFileSync('tar', ['-czf', '-', '-C', folder, name]);
    respond = (response) => {
      if (response.req.url !== `/${RELEASE}/${name}.tar.gz`) response.writeHead(404).end();
      else if (isTruncated) response.write(archive.subarray(0, 50), () => response.destroy());
      else response.end(archive);
    };
    const sha256 = createHash('sha256').update(archive).digest('hex');
    const failing = { name: 'conda', install: () => Promise.reject(new Error('offline')) };
    return installNode(
      join(home, 'node'),
      [failing, officialSource({ mirror, platform: 'linux-x64', sha256 })],
      () => {},
    );
  }

  test('is the fallback when conda fails', async () => {
    await install('echo v26.1.2');
    expect(execFileSync(join(home, 'node'), { encoding: 'utf8' })).toBe('v26.1.2\n');
  });

  test.each([
    ['is truncated', 'echo v26.1.2', true, /closed|ECONNRESET/],
    ['does not run', 'echo GLIBC not found >&2; exit 1', false, /GLIBC not found/],
    ['is too old', 'echo v22.0.0', false, /version 22.0.0/],
  ])('is discarded when it %s', async (_name, script, isTruncated, reason) => {
    await expect(install(script, isTruncated)).rejects.toThrow(reason);
    expect(readdirSync(home)).toEqual([]);
  });

  test('is refused for a platform without a pinned checksum', async () => {
    const sources = [officialSource({ mirror, platform: 'linux-arm' })];
    await expect(installNode(join(home, 'node'), sources, () => {})).rejects.toThrow('pinned for linux-arm,');
  });
});

describe('signals', () => {
  beforeEach(() => fakeConda());

  test.each(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGKILL'] as const)('%s ends both processes', async (signal) => {
    const { child, ended, printed } = launch(`${WAIT} setTimeout(() => {}, 60_000);`);
    await printed();
    child.kill(signal);
    // 'close' waits for every process that holds the pipes.
    expect(await ended).toMatchObject({ signal });
  });

  test.each(['on', 'once'])('Ctrl-C reaches a process.%s listener once', async (listen) => {
    // Freeze timers, so that the window for ignoring duplicate signals cannot expire. SIGUSR2 is forwarded after the duplicate.
    const { child, ended, printed } = launch(`globalThis.setTimeout = () => ({ unref() {} });
      process.${listen}('SIGINT', () => console.log('stop'));
      process.on('SIGUSR2', () => setImmediate(() => process.exit(3))); ${WAIT}`);
    await printed();
    process.kill(-(child.pid as number), 'SIGINT');
    await printed();
    // Send the second SIGINT that npm would forward.
    child.kill('SIGINT');
    child.kill('SIGUSR2');
    expect(await ended).toMatchObject({ code: 3, stdout: 'ready\nstop\n' });
  });

  test('a later Ctrl-C is delivered', async () => {
    const { child, printed } = launch(
      `let times = 0; process.on('SIGINT', () => ++times > 1 && process.exit(5)); ${WAIT}`,
    );
    await printed();
    await eventually(() => expect(child.kill('SIGINT')).toBe(false), 20_000, 500);
    expect(child.exitCode).toBe(5);
  });
});

test('a checkout runs its build only while the sources are unchanged', () => {
  const built = write('dist/lattice.js', '');
  expect(entryOf(folder)).toBe(built);
  const source = write('lattice.ts', '');
  expect(entryOf(folder)).toBe(source);
  const file = write('core/a.ts', 'a');
  for (const change of [() => write('core/a.ts', 'b'), () => write('core/b.ts', ''), () => rmSync(file)]) {
    for (const path of [file, dirname(file)]) utimesSync(path, 0, 0);
    write(MANIFEST, JSON.stringify({ core: fingerprint(dirname(file)), 'core/a.ts': fingerprint(file) }));
    expect(entryOf(folder)).toBe(built);
    change();
    expect(entryOf(folder)).toBe(source);
  }
});
