import { fork } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { filesWith, newKeyFile } from '../support/encryption.ts';
import { eventually } from '../support/eventually.ts';
import { TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { sweep } from '../support/tier.ts';
import { extractData, releases } from './releases.ts';
import {
  ARTIFACT,
  command,
  connectTo,
  DEVICES,
  type Device,
  QUEUED,
  type Recorded,
  RUNS,
  readingsOf,
  sessionsOf,
  spawnShim,
  storedRows,
} from './scenario.ts';

const TIMEOUT_MS = 60_000;

function rowsOf(device: Device): unknown[][] {
  return readingsOf(device).map(({ ts, temperature, door, note }, index) => [
    ts,
    temperature,
    Number(door),
    note,
    index + 1,
  ]);
}

/** Only 0.1.0's folder is also opened with encryption. Later releases have encrypted fixtures; see released-serve.long.test.ts. */
const CASES = [...releases().map((release) => [release, 'plain']), ['0.1.0', 'encrypted']] as [string, string][];

/** Other releases also open in released-serve.long.test.ts. */
const FEW = CASES.filter(
  ([release, mode]) => mode === 'plain' && (release === '0.1.0' || release === releases().at(-1)),
);

describe.each(sweep(FEW, CASES))('a data folder of %s, killed mid-flow, opened %s', (release, mode) => {
  const encryptionKeyFile = mode === 'encrypted' ? newKeyFile(afterAll) : undefined;
  let mesh: TestMesh;
  let recorded: Recorded;

  beforeAll(async () => {
    mesh = await TestMesh.prepare();
    extractData(release, mesh.dataDir);
    recorded = JSON.parse(readFileSync(join(mesh.dataDir, 'recorded.json'), 'utf8'));
    await mesh.up('--no-demo', ...(encryptionKeyFile ? ['--encryption-key-file', encryptionKeyFile] : []));
  }, 3 * TIMEOUT_MS);

  afterAll(() => mesh.destroy());

  const account = (username: string): { username: string; password: string } => ({
    username,
    password: recorded.passwords[username]!,
  });
  const output = (line: string): Promise<unknown[]> => patiently(() => command(mesh, ...line.split(' ')), TIMEOUT_MS);

  async function expectStored(device: Device): Promise<void> {
    await patiently(async () => expect(await storedRows(mesh, device)).toEqual(rowsOf(device)), TIMEOUT_MS, 200);
  }

  it.each(DEVICES.filter((device) => device !== 'in-shim'))('stores each reading of %s once', expectStored);

  // Run the store alone: in a mesh the gateways would write their buffers again, which would hide a store that lost its data.
  it('has the chunks and the journal in a store that runs alone', async () => {
    const alone = await TestMesh.prepare();
    onTestFinished(() => alone.destroy());
    extractData(release, alone.dataDir);
    const { siteKey, operator } = JSON.parse(readFileSync(join(alone.dataDir, 'secrets.json'), 'utf8'));
    const accounts = [{ username: 'operator', role: 'operator', passwordHash: operator.passwordHash }];
    const listen = { host: '127.0.0.1', port: alone.portBase };
    const file = join(alone.dataDir, 'store.yaml');
    writeFileSync(
      file,
      JSON.stringify({
        site: 'home',
        siteKey,
        accounts,
        listen,
        encryptionKeyFile,
        dataDir: join(alone.dataDir, 'store'),
      }),
    );
    const store = fork(alone.entry, ['store', '--config', file], { execArgv: [], silent: true });
    const exited = once(store, 'exit');
    try {
      expect(await once(store, 'message')).toContainEqual(expect.objectContaining({ type: 'ready' }));
      const url = `http://${listen.host}:${listen.port}`;
      alone.endpoints = { ...mesh.endpoints, stores: [], store: { ...mesh.endpoints.store, url } };
      const rows = await Promise.all(DEVICES.map((device) => storedRows(alone, device)));
      expect(rows).toEqual([rowsOf('in-chunk'), rowsOf('in-journal'), [], [], []]);
    } finally {
      store.kill();
      await exited;
    }
  });

  it("delivers the shim's buffer", async () => {
    expect(await storedRows(mesh, 'in-shim')).toEqual([]);
    const { shim } = spawnShim(mesh, account('in-shim').password);
    const exited = once(shim, 'exit');
    try {
      await expectStored('in-shim');
    } finally {
      shim.kill();
      await exited;
    }
  });

  it.each(RUNS.flatMap(sessionsOf))(
    'resumes session $clientId with its queue and subscription',
    async ({ username, clientId, topic }) => {
      const { client, sessionPresent, messages } = await connectTo(mesh, {
        ...account(username),
        clientId,
        clean: false,
      });
      expect(sessionPresent).toBe(true);
      const operator = await connectTo(mesh, account('operator'));
      await operator.client.publishAsync(topic, 'new', { qos: 1 });
      const expected = [...QUEUED, { payload: 'new', qos: 1 }].map((message) => ({ ...message, topic, retain: false }));
      // Sort by QoS before comparing, since MQTT orders messages only within one QoS level.
      const byQos = (one: { qos: number }, other: { qos: number }): number => one.qos - other.qos;
      await eventually(() => expect(messages.toSorted(byQos)).toEqual(expected.toSorted(byQos)), TIMEOUT_MS);
      await Promise.all([client.endAsync(), operator.client.endAsync()]);
    },
  );

  describe.each([0, 1])('broker %i', (broker) => {
    it.each(RUNS)('has the retained message of the %s run', async (run) => {
      const topic = `homeassistant/retained/${run}`;
      const { client, messages } = await connectTo(mesh, account('reader'), broker);
      await client.subscribeAsync(topic, { qos: 1 });
      await eventually(() => expect(messages).toEqual([{ topic, payload: run, qos: 1, retain: true }]), TIMEOUT_MS);
      await client.endAsync();
    });

    it('accepts derived and issued device passwords unless they are locked out', async () => {
      const connack = (username: string, password = account(username).password): Promise<unknown> =>
        connectTo(mesh, { username, password, clientId: username }, broker).then(
          ({ client }) => client.endAsync().then(() => 0),
          (error) => error.code,
        );
      expect(await connack('pump')).toBe(0);
      expect(await connack('card', recorded.issued.valid)).toBe(0);
      expect(await connack('card', recorded.issued.revoked)).toBe(4);
      expect(await connack('card')).toBe(4);
      expect(await connack('stolen')).toBe(4);
    });
  });

  it('has the keys with their revisions', async () => {
    const [{ keyValues }] = recorded.outputs['kv get app/ --prefix'] as [{ keyValues: { value: string }[] }];
    expect(keyValues.map(({ value }) => value)).toEqual(['value killed', 'value stopped']);
    expect(await output('kv get app/ --prefix')).toMatchObject([{ keyValues }]);
  });

  it('has the dead letter', async () => {
    const first = (printed: unknown[]): object =>
      (printed.flat() as { letters: object[] }[]).flatMap(({ letters }) => letters)[0]!;
    expect(first(await output('dead-letter list'))).toMatchObject(first(recorded.outputs['dead-letter list']!));
  });

  it('has the shadow', async () => {
    const [{ state, metadata, version }] = recorded.outputs['shadow get pump'] as [Record<string, unknown>];
    expect(state).toMatchObject({ desired: { stopped: 2, killed: 2 }, reported: { stopped: 1, killed: 1 } });
    expect(await output('shadow get pump')).toMatchObject([{ state, metadata, version }]);
  });

  it('serves the artifact', async () => {
    expect(await output('artifact ls')).toMatchObject(recorded.outputs['artifact ls']!);
    // The download password, as flashed shims compute it.
    const { valid } = recorded.issued;
    const mac = createHmac('sha256', valid).update('lattice/v1/releases').digest('base64url');
    const { username, password, gateways } = mesh.endpoints;
    const get = (path: string, login = `${username}:${password}`): Promise<Response> =>
      fetch(`${gateways[0]!.http}/artifacts/${path}`, { headers: { authorization: `Basic ${btoa(login)}` } });
    // The device's login is accepted, but no rollout has it as a target.
    expect((await get('releases/firmware/1', `card:${valid.split('.')[0]}.${mac}`)).status).toBe(404);
    const { chunks } = (await (await get('releases/firmware/1')).json()) as { chunks: string[] };
    expect(await (await get(`chunks/${chunks[0]}`)).text()).toBe(ARTIFACT);
  });

  it('continues the audit log', async () => {
    const before = recorded.outputs['audit list']!;
    await output('device lock-out another');
    const entries = await output('audit list');
    expect(entries.slice(0, before.length)).toEqual(before);
    expect(entries.slice(before.length)).toContainEqual(expect.objectContaining({ act: 'device.lock-out' }));
    await command(mesh, 'audit', 'verify');
  });

  it('shows readings, values and passwords in its files only without encryption', async () => {
    await mesh.interrupt();
    for (const text of ['Küche', 'value killed', ARTIFACT, account('operator').password, '-----BEGIN PRIVATE KEY']) {
      const files = filesWith(mesh.dataDir, text).filter((name) => !/^(recorded\.json$|cache\/)/.test(name));
      expect(files.length > 0, `${text} in ${files}`).toBe(mode === 'plain');
    }
  });
});
