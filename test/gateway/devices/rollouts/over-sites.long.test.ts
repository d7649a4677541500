import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { chunkHash, signRelease } from '../../../../core/device/artifacts/index.ts';
import { Artifacts, announceAddress, artifactsConfigSchema } from '../../../../gateway/devices/artifacts/index.ts';
import { Rollouts } from '../../../../gateway/devices/rollouts/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { MeshOfSites } from '../multi-site/mesh-of-sites.ts';

useFastClock();

const DEVICES = ['north/pump', 'south/pump'];
const log = pino({ level: 'silent' });
const updated = new Set<number>();
const artifacts = new Map<string, Artifacts>();
let mesh: MeshOfSites;
let folder: string;
let rollouts: Rollouts;

beforeAll(async () => {
  mesh = await MeshOfSites.start(['north', 'south'], 'two-phase', { gateways: 1 });
  folder = await mkdtemp(join(tmpdir(), 'lattice-over-sites-'));
  for (const site of mesh.names) {
    const { coordinator: group, transport } = mesh.group(site).member('gateway-1');
    const opened = await Artifacts.open({
      site,
      own: 'gateway-1',
      group,
      transport,
      config: artifactsConfigSchema.parse({}),
      gateways: () => ['gateway-1'],
      directory: join(folder, site),
      clock: systemClock,
      random: systemRandom(),
      log,
      pollMs: 100,
    });
    opened.start();
    artifacts.set(site, opened);
    const { signal } = new AbortController();
    await announceAddress(group, { site, name: 'gateway-1', url: `http://${site}:8181`, clock: systemClock, signal });
  }
  const { coordinator, group } = mesh.group('north').member('gateway-1');
  rollouts = new Rollouts({
    group: coordinator,
    sites: mesh.sitesOf('north'),
    artifacts: artifacts.get('north') as Artifacts,
    onLeadership: (listener) => {
      listener(group.status?.term);
      return () => {};
    },
    scope: 'north',
    site: 'north',
    clock: systemClock,
    log,
    pollMs: 50,
    devices: () => DEVICES,
    ownName: (device) => device,
    nameOf: (device) => device,
    canUpdate: () => true,
    isOffline: () => false,
    outcomeOf: (_device, { version }) => ({ is: updated.has(version) ? 'updated' : 'waiting' }),
  });
  rollouts.start();
});

afterAll(async () => {
  await rollouts?.stop();
  for (const each of artifacts.values()) await each.stop();
  await mesh?.stop();
  await rm(folder, { recursive: true, force: true });
});

const CHUNK = randomBytes(1_000);
async function put(version: number): Promise<void> {
  const north = artifacts.get('north') as Artifacts;
  await north.put(chunkHash(CHUNK), CHUNK);
  await north.publish(signRelease({ name: 'shim', version, sizeBytes: 1_000 }, [chunkHash(CHUNK)], createSigningKey()));
}
const begin = () =>
  rollouts.begin(
    { name: 'shim', devices: ['*/pump'], first: [], waves: [{ share: 1 }], failingMax: 0, patienceMs: 60_000 },
    'ann',
  );
const releaseOf = async (site: string) => (await mesh.sitesOf('north').desired(site, 'pump'))?.settings['release'];

it("gives each site's devices the addresses of its gateways, which fetch the release themselves", async () => {
  await put(1);
  const { id } = await begin();
  await eventually(async () => expect(await releaseOf('south')).toEqual(['shim@1', 'http://south:8181']));
  expect(await releaseOf('north')).toEqual(['shim@1', 'http://north:8181']);
  const south = artifacts.get('south') as Artifacts;
  const artifact = (await south.get('shim', 1)) ?? expect.unreachable();
  expect([artifact.origin, (await artifacts.get('north')?.get('shim', 1))?.origin]).toEqual(['north', undefined]);
  await eventually(async () => expect(await south.check(artifact)).toMatchObject({ copiesMin: 1 }));
  updated.add(1);
  await eventually(async () => expect((await rollouts.list()).find((one) => one.id === id)?.phase).toBe('done'));
});

it('notifies no device while a site cannot take part', async () => {
  await put(2);
  await mesh.kill('south', 'gateway-1');
  await expect(begin()).rejects.toMatchObject({ code: expect.stringMatching(/^(COORDINATION|TRANSACTION)_/) });
  expect(await releaseOf('north')).toEqual(['shim@1', 'http://north:8181']);
  expect((await rollouts.list()).map(({ version }) => version)).toEqual([1]);
});
