import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseEnv } from 'node:util';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { RELEASE } from '../../firmware-shim/flash/node-runtime.ts';
import { BOOT_FILES, fatFile, makePiImage } from '../firmware-shim/flash/pi-image.ts';
import { describeOnLan, LAN, Lan, soon, TEST_TIMEOUT_MS } from '../integration/lan.ts';
import { copyCheckout } from '../support/installed-package.ts';
import { ROOT } from '../support/mesh.ts';
import type { NamespaceProcess } from '../support/namespaces.ts';

const README = readFileSync(join(ROOT, 'README.md'), 'utf8');
const [start = '', tests, init = '', model = '', flash = '', grafana = '', sub = '', status = '', ...others] =
  README.match(/(?<=^ {4}).*/gm) ?? [];

const sim = './bin/lattice.js sim --devices 50 --duration-s 10 --clean-up';

/** The laptop is a network namespace, so the demo has its default ports and a LAN, but no Internet. */
let lan: Lan;
let demo: NamespaceProcess;
const inClone = (path = ''): string => join(lan.folder, 'clone', path);
const git = (...args: string[]): string => execFileSync('git', args, { cwd: inClone(), encoding: 'utf8' });

function terminal(line: string): NamespaceProcess {
  const env = [
    `HOME=${lan.folder}`,
    `PATH=${dirname(process.execPath)}:/usr/bin:/bin`,
    'npm_config_update_notifier=false',
  ];
  return lan.server.start('env', '-i', '-C', inClone(), ...env, 'sh', '-c', `exec ${line}`);
}

/** Resolves with the output of a line that succeeds, and that suggests no uninstalled `lattice`. */
async function type(line: string, exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await terminal(line).ended;
  expect(code, stdout + stderr).toBe(exitCode);
  expect(stdout + stderr).not.toMatch(/[\s`]lattice [a-z]/);
  return stdout + stderr;
}

/** Stands in for the downloads: node_modules, Node.js for the Pi, and Raspberry Pi OS. */
async function provideDownloads(): Promise<void> {
  symlinkSync(join(ROOT, 'node_modules'), inClone('node_modules'));
  const cache = join(lan.folder, '.cache/lattice');
  mkdirSync(cache, { recursive: true });
  writeFileSync(join(cache, `${RELEASE}.gz`), gzipSync('Node.js'));
  const image = await makePiImage(join(lan.folder, 'os.img'), BOOT_FILES['cloud-init']);
  writeFileSync(inClone('raspios.img.xz'), execFileSync('xz', ['-0c', image], { maxBuffer: Infinity }));
}

function steps(): void {
  beforeAll(async () => {
    lan = new Lan();
    await lan.connect();
    await copyCheckout(inClone());
    git('init', '--quiet');
    git('add', '--intent-to-add', '.');
    await provideDownloads();
    // The part of `npm ci` that needs no registry.
    await type('npm run postprepare');
  }, TEST_TIMEOUT_MS);
  afterAll(() => lan.destroy(), TEST_TIMEOUT_MS);

  it('name the executable in help and errors, before the demo runs', async () => {
    expect(await type('./bin/lattice.js --help')).toContain('./bin/lattice.js help --all');
    expect(await type(sub, 3)).toContain('`./bin/lattice.js ');
  });

  it('start the demo, whose banner has the same lines', async () => {
    expect(start).toMatch(/^npm ci && npm start /);
    expect(tests).toMatch(/^npm ci && npm test /);
    expect(others).toEqual([]);
    demo = terminal(start.replace('npm ci && ', ''));
    await demo.printed('Ctrl-C');
    for (const line of [sim, flash, grafana, sub, status]) expect(demo.stdout).toContain(` ${line}\n`);
  });

  it('simulate devices, also twice at once and when interrupted', async () => {
    const endless = terminal(sim.replace(/--duration-s \d+/, ''));
    await type(`./bin/lattice.js sub mesh/v1/home/sim-sim-050/state --count 1`);
    expect(await type(sim)).toMatch(/devices +50,.*received +[1-9]\d*, 0 lost/s);
    expect(await endless.stop('SIGINT')).toMatchObject({ code: 0 });
  });

  it('simulate a device module with history, and leave none of its devices', async () => {
    await type(init);
    expect(await type(model)).toMatch(/devices +50,.*0 lost.*Stored 72\s0\d\d readings.*Removed 50 /s);
    expect(await type('./bin/lattice.js device list')).not.toContain('greenhouse-001');
  });

  it('flash an image, and say that the Pi cannot join yet', async () => {
    for (const flag of ['--json', '--yes', '--reprovision'])
      expect(await type(`${flash} ${flag}`, 2)).toContain('no address that a device can reach');
    expect(await type(flash)).toMatch(/--listen 0\.0\.0\.0.*pi\.img is written, but pi cannot join/s);
    expect(await type('./bin/lattice.js flash --verify pi.img')).toContain('verified: device pi');
  });

  it("export dashboards, and a data source that returns the simulator's readings", async () => {
    await type(grafana);
    const read = (path: string): string => readFileSync(inClone(`grafana/${path}`), 'utf8');
    expect(readdirSync(inClone('grafana/dashboards'))).toHaveLength(6);
    expect(existsSync(inClone('grafana/compose.yaml'))).toBe(true);
    const [{ url, basicAuthUser }] = parse(read('provisioning/datasources/lattice.yaml')).datasources;
    const login = `${basicAuthUser}:${parseEnv(read('grafana.env'))['LATTICE_STORE_PASSWORD']}`;
    const q = 'SELECT count(temperature) FROM reading WHERE device =~ /^sim-sim2-/ GROUP BY device';
    await soon(async () => {
      const response = await type(
        `curl -fsS -u '${login}' '${url}/query?${new URLSearchParams({ db: 'lattice', q })}'`,
      );
      expect(JSON.parse(response).results[0].series).toHaveLength(50);
    });
  });

  it('print ten readings', async () => {
    expect((await type(sub)).match(/^\S+ \{.*\}$/gm)).toHaveLength(10);
  });

  it('leave `status` passing, and no password for git to add', async () => {
    expect(await soon(() => type(status))).toContain('every reading is accounted for');
    expect(git('ls-files', '--others', '--exclude-standard')).toBe('');
  });

  it("open the demo, so that the card's address, CA and login work from the LAN", async () => {
    await demo.stop('SIGINT');
    demo = terminal(/`(npm start -- .*?)`/.exec(README)?.[1] ?? '');
    await demo.printed('Ctrl-C');
    const { brokers, username, password } = parse(String(fatFile(inClone('pi.img'), 'lattice/shim.yaml')));
    expect(brokers[0]).toBe(`mqtts://${LAN.v4}:1883`);
    const ca = join(lan.folder, 'ca.pem');
    writeFileSync(ca, fatFile(inClone('pi.img'), 'lattice/ca.pem'));
    await lan.device.run(
      ...['mosquitto_pub', '-h', LAN.v4, '-p', '1883', '--cafile', ca, '-u', username, '-P', password],
      ...['-q', '1', '-t', 'mesh/v1/home/pi/state', '-m', '{"temperature":21.5}'],
    );
    await soon(async () => expect(await type('./bin/lattice.js device show pi')).toContain('21.5'));
    expect(await type(`${flash} --yes`)).toContain('pi.img is ready');
    await type('./bin/lattice.js device add kitchen');
    await soon(() => type(status));
  });
}

describeOnLan('in a fresh clone', () => void describe("the README's lines", { timeout: TEST_TIMEOUT_MS }, steps), [
  'mcopy',
  'fsck.fat',
  'sfdisk',
  'xz',
]);
