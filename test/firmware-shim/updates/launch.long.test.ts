import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { chunkHash } from '../../../core/device/artifacts/index.ts';
import { runningVersion, stepUpdate, type UpdateEvent } from '../../../core/device/updates/index.ts';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { ReleaseFolder } from '../../../firmware-shim/updates/release-folder.ts';
import { cleanup, SITE, SITE_KEY } from '../../broker/support/harness.ts';
import { UpdatingSite } from '../../gateway/devices/rollouts/updating-site.ts';
import { eventually } from '../../support/eventually.ts';
import { ENTRY, run } from '../../support/mesh.ts';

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
const launch = () => run(process.execPath, [fileURLToPath(new URL('launch-entry.ts', import.meta.url)), directory]);

it('starts the factory version, and then the confirmed release in its place', async () => {
  expect(await launch()).toMatchObject({ code: 0, stdout: 'as it came\n' });
  await install(1, 'console.log("one", process.env.LATTICE_RELEASE, process.argv[2]); process.exit(7);');
  await take({ type: 'well' });
  expect(await launch()).toMatchObject({ code: 7, stdout: `one a ${directory}\n` });
});

it('kills a trial release that hangs silently, and rolls back', async () => {
  await install(1, 'console.log("one"); process.exit(0);');
  await take({ type: 'well' });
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
    await take({ type: 'well' });
  }
  await rm(join(directory, 'b', 'program.mjs'));
  expect(await launch()).toMatchObject({ stdout: '1\n' });
  await rm(join(directory, 'a', 'program.mjs'));
  expect(await launch()).toMatchObject({ stdout: 'as it came\n' });
});

it('falls back to the previous release when the card has lost bytes of the program', async () => {
  for (const version of [1, 2]) {
    await install(version, `console.log(${version}); process.exit(0);`);
    await take({ type: 'well' });
  }
  await writeFile(join(directory, 'b', 'program.mjs'), 'console.log(2); process.exit(0)\0');
  expect(await launch()).toMatchObject({ code: 0, stdout: '1\n' });
  expect((await folder.load()).failed).toMatchObject({
    version: 2,
    reason: 'The release is incomplete or corrupt on disk.',
  });
  // Without its list of chunk hashes the release cannot be verified, so the launcher runs it anyway.
  await writeFile(join(directory, 'a', 'chunks.json'), '\0');
  expect(await launch()).toMatchObject({ code: 0, stdout: '1\n' });
});

it('updates a real shim to a release of itself, and rolls back one that exits at once', async () => {
  const site = await UpdatingSite.start(1);
  const config = join(directory, 'shim.yaml');
  const updates = { stayMs: 500, withinMs: 60_000 };
  await writeFile(
    config,
    stringify({
      device: 'kitchen',
      site: SITE,
      brokers: [site.broker],
      siteKey: SITE_KEY,
      dataDir: join(directory, 'shim'),
      intervalMs: 500,
      updates,
      time: { mode: 'system' },
    }),
  );
  const shim = spawn(process.execPath, [ENTRY, 'shim', '--config', config], { stdio: 'ignore', detached: true });
  // Kill the process group, including the release that the shim started.
  cleanup(() => process.kill(-(shim.pid as number), 'SIGKILL'));
  await site.put(1, Buffer.from(await bundleShim()));
  await site.put(2, Buffer.from('process.exit(3);'));
  const devices = [`${SITE}/kitchen`];
  expect(await site.ended((await site.begin({ version: 1, devices })).id)).toMatchObject({ phase: 'done' });
  const own = new ReleaseFolder({ directory: join(directory, 'shim/releases'), onDamaged: () => {} });
  const halted = await site.ended((await site.begin({ version: 2, devices })).id);
  expect(halted).toMatchObject({ phase: 'halted' });
  expect(halted.reason).toContain('The release was started 3 times and never became healthy.');
  expect(runningVersion(await own.load())).toBe(1);
  // The original launcher process is still running.
  expect(shim.exitCode).toBeNull();
  await eventually(async () => {
    const shown = (await site.ask(`/devices/${SITE}/kitchen`)) as { availability: string };
    expect(shown.availability).toBe('online');
  });
}, 180_000);
