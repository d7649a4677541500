import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader, derivedPassword, releasePassword } from '../../../../core/auth/index.ts';
import { systemRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { chunkHash, type Release, releaseSchema, siteArtifactKey } from '../../../../core/device/artifacts/index.ts';
import { readSecrets } from '../../../../core/site/local-mesh/index.ts';
import { Artifacts, artifactsConfigSchema } from '../../../../gateway/devices/artifacts/index.ts';
import { artifactRoutes } from '../../../../gateway/features/updates/routes.ts';
import { CliSite } from '../../../cli/support/site.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { OPERATOR, SITE_KEY } from '../../cluster/coordination/http-cluster.ts';

useFastClock();

const MIB = 1024 * 1024;
/** Five chunks, the last of which is short. */
const FIRMWARE = randomBytes(MIB + 100);

let site: CliSite;
let file: string;
let folder: string;
const artifacts = new Map<string, Artifacts>();
const stopped = new Set<string>();
const nameOf = (at: number): string => `gateway-${at}`;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-artifacts-'));
  site = await CliSite.start(undefined, async ({ name, transport, coordinator }) => {
    const opened = await Artifacts.open({
      site: 'home',
      own: name,
      transport,
      group: coordinator,
      config: artifactsConfigSchema.parse({}),
      gateways: () => [1, 2, 3].map(nameOf).filter((each) => !stopped.has(each)),
      directory: join(folder, name),
      clock: systemClock,
      random: systemRandom(),
      log: pino({ level: 'silent' }),
      pollMs: 200,
    });
    opened.start();
    artifacts.set(name, opened);
    const wantedBy = () => [1, 2, 3].map((version) => ({ name: 'camera', version }));
    return { routes: artifactRoutes(opened, undefined, undefined, undefined, wantedBy) };
  });
  file = join(site.data, 'firmware.bin');
  await writeFile(file, FIRMWARE);
});

afterAll(async () => {
  for (const each of artifacts.values()) await each.stop();
  await site?.stop();
  await rm(folder, { recursive: true, force: true });
});

const json = async (command: string, ...args: string[]) => {
  const { code, stdout, stderr } = await site.run(`${command} --json`, ...args);
  expect(stderr).toBe('');
  return { code, ...JSON.parse(stdout) };
};
const copies = async (name = 'camera') => {
  const asked = [...artifacts].find(([gateway]) => !stopped.has(gateway))?.[1] as Artifacts;
  const artifact = await asked.get(name);
  return asked.check(artifact ?? expect.unreachable());
};
const as = (username: string, password: string) => ({ authorization: basicAuthHeader(username, password) });
const PASSWORD = derivedPassword(SITE_KEY, 'device', 'cam-7');
const DEVICE = as('cam-7', releasePassword(PASSWORD));

it('puts a file on the disks of two gateways, and sends it once', async () => {
  const publicKey = siteArtifactKey(readSecrets(site.data)?.siteKey ?? '').publicKey;
  expect(await json('artifact put camera', file)).toMatchObject({
    code: 0,
    name: 'camera',
    version: 1,
    chunks: 5,
    sent: 5,
    copiesMin: 2,
    publicKey,
  });
  const { copiesMin, gateways } = await copies();
  expect(copiesMin).toBe(2);
  expect(gateways.reduce((sum, { whole }) => sum + whole, 0)).toBe(10);
  expect(await json('artifact put camera', file)).toMatchObject({ code: 0, version: 2, chunks: 5, sent: 0 });
  expect((await site.run('artifact ls')).stdout).toMatch(/camera +1 .*\n.*camera +2 /);
});

it('refuses an older version, and reports it', async () => {
  const { code, stderr } = await site.run('artifact put camera@1', file, '--label', 'again');
  expect(code).toBe(1);
  expect(stderr).toContain('ARTIFACT_OUTDATED');
});

it('lets a target read from any gateway, and change nothing', async () => {
  for (const at of [1, 2, 3]) {
    const url = `${site.gateways.url(nameOf(at))}/artifacts`;
    const response = await fetch(`${url}/releases/camera/newest`, { headers: DEVICE });
    const { chunks } = releaseSchema.parse(await response.json());
    const read = await Promise.all(
      chunks.map(async (chunk) => (await fetch(`${url}/chunks/${chunk}`, { headers: DEVICE })).arrayBuffer()),
    );
    expect(Buffer.concat(read.map((bytes) => Buffer.from(bytes))).equals(FIRMWARE)).toBe(true);
    expect((await fetch(`${url}/chunks/${chunks[0]}`)).status).toBe(401);
    // The gateway rejects the device's MQTT password, which is valid only at brokers.
    expect((await fetch(`${url}/chunks/${chunks[0]}`, { headers: as('cam-7', PASSWORD) })).status).toBe(401);
    expect((await fetch(url, { headers: DEVICE })).status).toBe(401);
    const change = { method: 'PUT', body: 'x', headers: { ...DEVICE, 'content-type': 'application/octet-stream' } };
    expect((await fetch(`${url}/chunks/${chunks[0]}`, change)).status).toBe(401);
  }
});

it('refuses data altered in transit, and a release whose chunks no gateway has', async () => {
  const url = `${site.gateways.url('gateway-1')}/artifacts`;
  const operator = as(OPERATOR.username, OPERATOR.password);
  const release = (await (await fetch(`${url}/releases/camera/2`, { headers: operator })).json()) as Release;
  const post = async (body: Release) => {
    const headers = { ...operator, 'content-type': 'application/json' };
    const response = await fetch(`${url}/releases`, { method: 'POST', headers, body: JSON.stringify(body) });
    return { status: response.status, ...((await response.json()) as { code: string }) };
  };
  const forged = { ...release, manifest: release.manifest.replace('"version":2', '"version":9') };
  expect(await post(forged)).toMatchObject({ status: 400, code: 'ARTIFACT_UNTRUSTED' });
  expect(await post({ ...release, chunks: release.chunks.toReversed() })).toMatchObject({ code: 'ARTIFACT_INVALID' });
  const headers = { ...operator, 'content-type': 'application/octet-stream' };
  const wrong = await fetch(`${url}/chunks/${release.chunks[0]}`, { method: 'PUT', headers, body: 'other bytes' });
  expect(await wrong.json()).toMatchObject({ code: 'ARTIFACT_INVALID' });
});

it('finds a damaged chunk, re-replicates it, and serves it intact meanwhile', async () => {
  const holder = (await copies()).gateways.find(({ whole }) => whole > 0)?.gateway ?? '';
  const own = artifacts.get(holder) as Artifacts;
  const [damaged = ''] = await readdir(join(folder, holder));
  await writeFile(join(folder, holder, damaged), 'rust');
  expect(chunkHash((await own.read(damaged)) ?? Buffer.of())).toBe(damaged);
  await eventually(async () => expect(await copies()).toMatchObject({ copiesMin: 2 }));
  expect(await json('artifact verify camera')).toMatchObject({
    code: 0,
    isSigned: true,
    isWhole: true,
    copiesMin: 2,
  });
});

it('has two copies again after a gateway was lost', async () => {
  const lost = (await copies()).gateways.find(({ whole }) => whole > 0)?.gateway ?? '';
  stopped.add(lost);
  await artifacts.get(lost)?.stop();
  await site.gateways.kill(lost);
  await eventually(async () => expect(await copies()).toMatchObject({ copiesMin: 2 }));
  expect(await json('artifact verify camera')).toMatchObject({ code: 0, copiesMin: 2 });
});
