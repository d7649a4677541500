import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'rolldown';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { startOf } from '../../../core/base/files/index.ts';
import { chunkHash } from '../../../core/device/artifacts/index.ts';
import { runningVersion, stepUpdate, type UpdateEvent } from '../../../core/device/updates/index.ts';
import { ReleaseFolder } from '../../../firmware-shim/updates/release-folder.ts';
import { eventually } from '../../support/eventually.ts';
import { run } from '../../support/mesh.ts';
import { withSnapshot } from '../../support/startup-snapshot.ts';

const BLOCK = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);';

/**
 * The path of the launcher's bundle. The launcher is bundled as on a device, since a bundle starts several times faster than the sources.
 */
const LAUNCHER = join(tmpdir(), `lattice-launcher-${process.pid}.mjs`);
beforeAll(async () => {
  const input = fileURLToPath(new URL('launch-entry.ts', import.meta.url));
  const treeshake = { moduleSideEffects: (id: string) => !id.includes('/core/') };
  await build({
    input,
    platform: 'node',
    treeshake,
    logLevel: 'silent',
    output: { file: LAUNCHER, codeSplitting: false },
  });
});
afterAll(() => rm(LAUNCHER, { force: true }));

let directory: string;
let folder: ReleaseFolder;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'lattice-launch-'));
  folder = new ReleaseFolder({ directory, onDamaged: (reason) => expect.fail(reason) });
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const take = async (event: UpdateEvent): Promise<void> => folder.save(stepUpdate(await folder.load(), event).state);
async function install(version: number, program: string): Promise<void> {
  const wanted = { version, attempt: 1 };
  const [effect] = stepUpdate(await folder.load(), { type: 'desired', wanted }).effects;
  if (effect?.type !== 'fetch') return expect.fail('It is not wanted.');
  const writer = await folder.begin(effect.slot, [chunkHash(Buffer.from(program))]);
  await writer.write(Buffer.from(program));
  await writer.finish();
  await take({ type: 'fetched', wanted });
}
async function confirm(): Promise<void> {
  await take({ type: 'well' });
  await take({ type: 'well' });
}
/** Runs the launcher, by default with the environment of systemd's watchdog. */
const launch = (variable = 'WATCHDOG_USEC=1') =>
  run('env', [variable, process.execPath, LAUNCHER, directory], undefined, { env: withSnapshot() });

it('starts the factory version, and then the confirmed release in its place', async () => {
  expect(await launch()).toMatchObject({ code: 0, stdout: 'as it came\n' });
  await install(1, 'console.log("one", process.env.LATTICE_RELEASE, process.argv[2]); process.exit(7);');
  await confirm();
  expect(await launch()).toMatchObject({ code: 7, stdout: `one a ${directory}\n` });
});

it('kills a trial release that hangs silently, and rolls back', async () => {
  await install(1, 'console.log("one"); process.exit(0);');
  await confirm();
  await install(2, 'process.on("SIGTERM", () => process.exit(0)); setInterval(() => {}, 1e6);');
  expect(await launch()).toMatchObject({ code: 0, stdout: 'one\n' });
  const state = await folder.load();
  expect(runningVersion(state)).toBe(1);
  expect(state.failed).toMatchObject({
    version: 2,
    reason: 'The release neither became healthy nor exited before the timeout.',
  });
});

it('falls back to the previous release when the program is missing', async () => {
  for (const version of [1, 2]) {
    await install(version, `console.log(${version}); process.exit(0);`);
    await confirm();
  }
  await rm(join(directory, 'b', 'program.mjs'));
  expect(await launch()).toMatchObject({ stdout: '1\n' });
  await rm(join(directory, 'a', 'program.mjs'));
  expect(await launch()).toMatchObject({ stdout: 'as it came\n' });
});

it('falls back to the previous release when the card has lost bytes of the program', async () => {
  for (const version of [1, 2]) {
    await install(version, `console.log(${version}); process.exit(0);`);
    await confirm();
  }
  await writeFile(join(directory, 'b', 'program.mjs'), 'console.log(2); process.exit(0)\0');
  expect(await launch()).toMatchObject({ code: 0, stdout: '1\n' });
  expect((await folder.load()).failed).toMatchObject({
    version: 2,
    reason: 'The release is incomplete or corrupt on disk.',
  });
  // Without its list of chunk hashes the release cannot be verified, so the launcher runs it anyway.
  await writeFile(join(directory, 'a', 'chunks.json'), '\0');
  await writeFile(join(directory, 'launcher.json'), '\0');
  expect(await launch()).toMatchObject({ code: 0, stdout: '1\n' });
});

it('falls back from confirmed releases that keep exiting, down to the factory version', async () => {
  for (const version of [1, 2]) {
    await install(version, `console.log(${version}); process.exit(${version});`);
    await confirm();
  }
  expect((await launch()).stdout).toBe('2\n');
  expect((await launch()).stdout).toBe('2\n2\n2\n1\n');
  expect((await launch()).stdout).toBe('1\n1\n1\nas it came\n');
  expect((await launch()).stdout).toBe('as it came\n');
  const reason = expect.stringMatching(/code 2\. Version 1 failed too: .*code 1\.$/);
  expect((await folder.load()).failed).toMatchObject({ version: 2, attempt: 1, reason });
});

it('falls back from a confirmed release that keeps hanging', async () => {
  await install(1, `process.send({ type: 'ready' }); ${BLOCK}`);
  await confirm();
  expect((await launch('SILENT_MS=2000')).stdout).toBe('as it came\n');
  expect((await folder.load()).failed?.reason).toContain('It stopped responding.');
});

it.each([
  ['running', 'setInterval(() => {}, 1e6);'],
  ['hung', BLOCK],
])('leaves no %s orphan and counts no failure when the launcher is killed', async (kind, program) => {
  await install(1, `console.log(process.pid); ${program}`);
  await confirm();
  const start = async () => {
    const launcher = spawn(process.execPath, [LAUNCHER, directory], { env: withSnapshot() });
    onTestFinished(() => void launcher.kill());
    const pid = Number(String(await once(launcher.stdout, 'data')));
    await eventually(async () => expect((await folder.loadLaunched())?.child?.pid).toBe(pid));
    return { pid, end: (signal: NodeJS.Signals) => launcher.kill(signal) && once(launcher, 'exit') };
  };
  const first = await start();
  await first.end('SIGKILL');
  if (kind === 'running') await eventually(async () => expect(await startOf(first.pid)).toBeUndefined());
  const second = await start();
  expect(await startOf(first.pid)).toBeUndefined();
  if (kind === 'running') expect((await launch()).stderr).toContain('DATA_LOCKED');
  await second.end('SIGTERM');
  expect(await startOf(second.pid)).toBeUndefined();
  expect(await folder.loadLaunched()).toMatchObject({ failures: 0 });
});
