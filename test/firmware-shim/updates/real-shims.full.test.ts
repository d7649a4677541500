import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { GatewayStatus } from '../../../core/protocol/index.ts';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { cleanup, SITE, SITE_KEY } from '../../broker/support/harness.ts';
import { checkOut } from '../../compatibility/check-out.ts';
import { RELEASES } from '../../compatibility/releases.ts';
import { UpdatingSite } from '../../gateway/devices/rollouts/updating-site.ts';
import { eventually } from '../../support/eventually.ts';
import { ROOT } from '../../support/mesh.ts';
import { withSnapshot } from '../../support/startup-snapshot.ts';

const COMMIT = RELEASES['0.3.0'] as string;
/** Writes a cache file, and fails to parse it at the next start. */
const BUG = `{
  const fs = process.getBuiltinModule('fs');
  if (fs.existsSync('cache')) JSON.parse(fs.readFileSync('cache', 'utf8'));
  fs.writeFileSync('cache', '{');
}`;

async function startShim(site: UpdatingSite, device: string, flashed: string, program?: string): Promise<ChildProcess> {
  const cwd = join(site.data, device);
  await mkdir(cwd);
  const updates = program && { program, stayMs: 300, withinMs: 60_000 };
  const login = { device, site: SITE, brokers: [site.broker], siteKey: SITE_KEY };
  const config = { ...login, dataDir: cwd, intervalMs: 500, updates, time: { mode: 'system' } };
  await writeFile(join(cwd, 'shim.yaml'), JSON.stringify(config));
  await writeFile(join(cwd, 'shim.mjs'), flashed);
  const shim = spawn(process.execPath, ['shim.mjs', '--config', 'shim.yaml'], {
    cwd,
    env: withSnapshot(),
    stdio: 'ignore',
  });
  cleanup(async () => void (shim.kill() && (await once(shim, 'exit'))));
  await eventually(async () =>
    expect(await site.ask(`/devices/${SITE}/${device}`)).toMatchObject({ availability: 'online' }),
  );
  return shim;
}

it('halts a release that fails after a restart at the first device, with launchers and releases of now and of 0.3.0', async ({
  skip,
}) => {
  if (spawnSync('git', ['cat-file', '-e', COMMIT], { cwd: ROOT }).status !== 0) skip('needs the git history');
  const site = await UpdatingSite.start(1);
  const source = join(site.data, 'source');
  await mkdir(source);
  checkOut(COMMIT, source);
  const released = await import(join(source, 'firmware-shim/flash/shim-bundle.ts'));
  const builds = { new: await bundleShim(), old: (await released.bundleShim()) as string };
  await Promise.all([site.fleet(1, { program: 'other' }), startShim(site, 'no-updates', builds.old)]);

  // Each pairing of an old or new launcher with an old or new release has its own artifact name, so the rollouts can run concurrently.
  async function scenario(launcher: 'new' | 'old', release: 'new' | 'old'): Promise<void> {
    const name = `${launcher}-${release}`;
    const isStranded = name === 'old-old';
    const problems = async () =>
      ((await site.ask('/status')) as GatewayStatus).problems?.filter(({ reason }) => reason.includes(name));
    const shim = await startShim(site, name, builds[launcher], name);
    const bootIds = () => readFile(join(site.data, name, 'boot-id'), 'utf8');
    const before = await bootIds();
    await site.put(1, Buffer.from(BUG + builds[release]), name);
    const first = [`${SITE}/${name}`];
    const patienceMs = 100_000;
    const request = { name, first, devices: [...first, `${SITE}/second`], patienceMs };
    let { id } = await site.begin(request);
    if (isStranded) {
      // With the old launcher and the old release, the shim reports a successful update and then exits for good. To avoid waiting for the
      // rollout's long timeout, halt it and start another with a short one.
      await once(shim, 'exit');
      await site.ask(`/rollouts/${id}/halt`, {});
      expect(await site.ended(id)).toMatchObject({ wave: 1 });
      ({ id } = await site.begin({ ...request, patienceMs: 1_000 }));
    }
    const halted = { phase: 'halted', wave: 1, waves: [{ updated: 0, failed: 1, waiting: 0 }, { waiting: 0 }] };
    expect(await site.ended(id)).toMatchObject(halted);
    const reason = isStranded ? 'The device' : 'was started 3 times';
    await eventually(async () => expect((await site.rollout(id)).failures[0]?.reason).toContain(reason));
    const problem = {
      code: 'ROLLOUT_HALTED',
      reason: expect.stringContaining('0 of 2 updated, 1 failed'),
      subject: { rollout: id },
      values: expect.objectContaining({ updated: 0, devices: 2, failed: 1 }),
    };
    await eventually(async () => expect(await problems()).toEqual([problem]));
    if (isStranded) return;

    await site.put(2, Buffer.from(builds.new), name);
    // The `new-new` rollout lists no devices, and must skip those of the other three scenarios by itself.
    const fix = await site.begin({ name, patienceMs, ...(name !== 'new-new' && { devices: first }) });
    expect(await site.ended(fix.id)).toMatchObject({ phase: 'done', waves: [{ devices: 1, updated: 1 }] });
    expect(await site.rollout(id)).toMatchObject(halted);
    expect(await problems()).toEqual([]);
    // Shows that the shim's disk buffer of readings survived the updates: recreating or truncating it would change the `boot-id` file.
    expect(await bootIds()).toBe(before);
  }
  await Promise.all([scenario('new', 'new'), scenario('new', 'old'), scenario('old', 'new'), scenario('old', 'old')]);
});
