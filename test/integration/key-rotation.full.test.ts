import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { pino } from 'pino';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { ADMIN_USERNAME, loginPassword, releasePassword } from '../../core/auth/index.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { checkedManifest, releaseSchema, siteArtifactKey } from '../../core/device/artifacts/index.ts';
import { readSecrets, trustEndpoints } from '../../core/site/local-mesh/index.ts';
import { shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { readState } from '../../server/folder.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, TestNode } from '../support/in-process/index.ts';
import { runningNodes } from '../support/in-process/threads.ts';
import { Laptop } from '../support/laptop.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { IS_FULL, sweep } from '../support/tier.ts';

type Account = { username: string; password: string };

const laptop = new Laptop({ inProcess: true });
const meshes: TestMesh[] = [];
afterAll(() => Promise.all([laptop, ...meshes].map((each) => each.destroy())));

const siteKeyOf = (mesh: TestMesh): string => readSecrets(mesh.dataDir)?.siteKey ?? '';
const brokerUrl = (mesh: TestMesh): string => `mqtt://127.0.0.1:${mesh.broker(0).port}`;

/** Logs in over MQTT and resolves with the CONNACK return code. */
function connack(mesh: TestMesh, { username, password }: Account): Promise<number> {
  return connectAsync(brokerUrl(mesh), { username, password, reconnectPeriod: 0 }, false).then(
    (client) => client.endAsync().then(() => 0),
    ({ code }) => code,
  );
}

/** Publishes to every broker during `change`, and checks that the store has each reading once. */
async function underLoad<T>(mesh: Pick<TestMesh, 'endpoints'>, prefix: string, change: () => Promise<T>): Promise<T> {
  const numbered = new CountingDevices(mesh, `${prefix}n`, { isNumbered: true });
  const plain = new CountingDevices(mesh, `${prefix}p`);
  const flows = [numbered.flow(100, 2), plain.flow(100, 2)];
  const result = await change().finally(() => Promise.all(flows.map((stop) => stop())));
  for (const devices of [numbered, plain]) {
    expect(devices.sent.some(({ acknowledgedMs }) => acknowledgedMs !== undefined)).toBe(true);
    await eventually(
      async () => expect(await devices.compare()).toMatchObject({ missing: [], twice: [] }),
      90_000,
      500,
    );
  }
  expect((await numbered.compare()).stored).toBe(numbered.sent.length);
  return result;
}

describe('key rotation under `up`', () => {
  let mesh: TestMesh;
  let oldKey: string;
  const accounts: Record<string, Account> = {};
  const shim = async (name: string) => {
    const { username, password } = accounts[name]!;
    const dataDir = join(laptop.folder, name);
    const config = { device: name, username, password, brokers: [brokerUrl(mesh)], dataDir };
    const statuses: string[] = [];
    const deps = { log: pino({ level: 'silent' }), onStatus: (text: string) => statuses.push(text) };
    const { stop } = await startShim(shimConfigSchema.parse(config), deps);
    onTestFinished(stop);
    await expect.poll(() => statuses.at(-1)).toContain('Connected');
  };
  const releaseKeyFor = async ({ username, password }: Account): Promise<string | number> => {
    const url = `${mesh.endpoints.gateways[0]?.http}/artifacts/releases/app/1`;
    const response = await gatewayRequest(url, { account: { username, password: releasePassword(password) } });
    if (!response.ok) return response.status;
    const release = releaseSchema.parse(await response.json());
    checkedManifest(release);
    return release.publicKey;
  };

  it('loses no reading, and moves shims over', async () => {
    mesh = await TestMesh.prepare();
    meshes.push(mesh);
    await mesh.up('--no-demo', '--brokers', sweep('1', '2'), '--gateways', '1');
    trustEndpoints(mesh.endpoints);
    for (const name of ['online', 'offline', 'plain', 'lost']) accounts[name] = await mesh.json(`device add ${name}`);
    accounts['grafana'] = await mesh.json('user add grafana');
    await mesh.json('device remove lost --yes');
    writeFileSync(join(laptop.folder, 'app'), 'a program');
    await mesh.json(`artifact put app ${join(laptop.folder, 'app')}`);
    const gateway = mesh.endpoints.gateways[0]!.http;
    const body = { state: { desired: { release: ['app@1', gateway] } } };
    await gatewayRequest(`${gateway}/devices/${mesh.endpoints.site}/plain/shadow`, {
      account: mesh.endpoints,
      method: 'POST',
      body,
    });
    await shim('online');
    oldKey = siteKeyOf(mesh);

    const rotation = await underLoad(mesh, 'up', () => mesh.json('key rotate --grace 1h'));
    expect(rotation).toMatchObject({ pending: [], previous: [{ isInGrace: true }] });
    expect(await connack(mesh, accounts['plain']!)).toBe(0);
    await shim('offline');
    await eventually(
      async () => {
        const { moved, devices } = await mesh.json('key status');
        expect(moved).toEqual(['offline', 'online']);
        expect(devices).toContainEqual({ device: 'plain', state: 'old' });
      },
      60_000,
      500,
    );
    expect(existsSync(join(laptop.folder, 'online', 'login.json'))).toBe(true);
    expect(await releaseKeyFor(accounts['plain']!)).toBe(siteArtifactKey(oldKey).publicKey);
  });

  it('refuses the old key after `key end-grace`, and everything else keeps working', async () => {
    expect(await mesh.json('key end-grace')).toMatchObject({ previous: [{ isInGrace: false }] });
    await shim('online');
    expect(await connack(mesh, accounts['plain']!)).toBe(4);
    expect(await releaseKeyFor(accounts['plain']!)).toBe(401);
    const renewed = await mesh.json('device rotate plain');
    expect(await connack(mesh, renewed)).toBe(0);
    expect(await releaseKeyFor(renewed)).toBe(siteArtifactKey(siteKeyOf(mesh)).publicKey);
    expect(await connack(mesh, { username: 'lost', password: loginPassword(siteKeyOf(mesh), 'device', 'lost') })).toBe(
      4,
    );
    const query = `${mesh.endpoints.store.url}/query?q=SHOW+DATABASES`;
    expect((await gatewayRequest(query, { account: accounts['grafana']! })).status).toBe(200);
    expect(await mesh.json('artifact verify app')).toMatchObject({ isSigned: true });
    expect(await mesh.json('audit verify')).toMatchObject({ ok: true });
    const { stdout } = await lattice('audit', 'list', '--data', mesh.dataDir);
    expect(stdout).toMatch(/key\.rotate[\s\S]*ledger\.root\.confirm[\s\S]*key\.end-grace/);
  });

  it('restores a backup of the rotated site', async () => {
    const file = join(laptop.folder, 'site.backup');
    await mesh.json(`backup ${file}`);
    await mesh.interrupt();
    mesh = await (IS_FULL ? TestMesh : TestNode).prepare();
    meshes.push(mesh);
    await mesh.json(`restore ${file}`);
    await mesh.up(...sweep([], ['--no-demo']));
    expect([await connack(mesh, accounts['grafana']!), await connack(mesh, accounts['online']!)]).toEqual([0, 4]);
    await shim('online');
    expect(await mesh.json('audit verify')).toMatchObject({ ok: true });
    await mesh.interrupt();
  });
});

it('rotates a `serve` site from a login context: an offline node catches up, and a removed one does not [full]', async () => {
  const site = await startSite();
  const first = site.node;
  trustEndpoints(first.endpoints);
  const stolen = await site.addNode('--roles', 'console');
  const offline = await site.addNode('--roles', 'broker');
  const second = await site.addNode();
  const nodes = [first, second, offline, stolen];
  const user = await first.json('user add grafana');
  const oldKey = siteKeyOf(first);
  await Promise.all([offline.interrupt(), stolen.interrupt()]);
  await first.json('node remove node-2 --force');
  await laptop.output(`login ${first.endpoints.gateways[0]?.http} --password ${first.endpoints.password}`);

  const online = { endpoints: { ...first.endpoints, brokers: [first.broker(0), second.broker(0)] } };
  const rotation = await underLoad(online, 'serve', () => laptop.json('key rotate --grace 0'));
  expect(rotation).toMatchObject({ pending: ['node-3'], previous: [{ isInGrace: false }] });
  await offline.up();
  await eventually(async () => expect(await laptop.json('key status')).toMatchObject({ pending: [] }), 60_000, 500);
  // The stolen node may start before it learns of its removal, so accept either outcome and wait for it to exit.
  await stolen.launch().catch(() => {});
  await eventually(() => expect(runningNodes.has(stolen)).toBe(false), 60_000, 500);
  expect(await readState(stolen.dataDir)).toMatchObject({
    nodes: expect.arrayContaining([expect.objectContaining({ number: 2, isRemoved: true })]),
  });
  expect(nodes.map((node) => siteKeyOf(node) === oldKey)).toEqual([false, false, false, true]);
  const admin = (siteKey: string) => ({
    username: ADMIN_USERNAME,
    password: loginPassword(siteKey, 'operator', ADMIN_USERNAME),
  });
  for (const node of [first, second, offline]) {
    const logins = [admin(oldKey), admin(siteKeyOf(first)), user];
    expect(await Promise.all(logins.map((login) => connack(node, login)))).toEqual([4, 0, 0]);
  }
  expect(await second.json('audit verify')).toMatchObject({ ok: true });
});
