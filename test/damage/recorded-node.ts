import assert from 'node:assert/strict';
import { globSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { writeMirrored } from '../../core/base/files/index.ts';
import { readEndMark } from '../../core/base/wal/end-mark.ts';
import { nodeLogFs } from '../../core/base/wal/index.ts';
import { findAtGateways, operation } from '../../core/clients/gateway-client/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import type { KeyValue } from '../../gateway/cluster/coordination/index.ts';
import { connectTo } from '../compatibility/scenario.ts';
import { eventually } from '../support/eventually.ts';
import { TestMesh } from '../support/mesh.ts';

/* Builds a fixture data directory for `lattice serve` with every kind of data, and checks which data survives in a corrupted copy. */

const SETTINGS = { broker: { journal: { bytesMax: 2 * 1024 * 1024 } } };
/** The test devices, each named for where its readings are when the node stops. */
const DEVICES = ['in-chunk', 'in-buffer', 'in-journal'] as const;
const READINGS = 50;

interface Login {
  username: string;
  password: string;
}

export interface Recording {
  node: TestMesh;
  valid: Login[];
  revoked: Login[];
  /** What each of READS returned before the node stopped. */
  data: Record<string, unknown>;
}

const ask = async <T>(node: TestMesh, path: string, body?: object, method?: 'DELETE'): Promise<T> =>
  (await findAtGateways(
    node.endpoints,
    operation(`${method ?? (body ? 'POST' : 'GET')} /${path.slice(1)}`, '', { body: z.unknown() }),
    { body },
  )) as T;

async function post(node: TestMesh, url: string, body?: string): Promise<string> {
  const headers = { authorization: basicAuthHeader(node.endpoints.username, node.endpoints.password) };
  const response = await fetch(url, { method: 'POST', headers, body: body ?? null });
  assert(response.ok, `${url}: ${response.status}`);
  return response.text();
}

const keysOf = async (node: TestMesh, prefix: string): Promise<unknown[]> =>
  (await ask<{ keyValues: KeyValue[] }>(node, `/v1/coordination/range?prefix=${prefix}`)).keyValues.map(
    ({ key, value }) => [key, value],
  );

const levelsOf = async (node: TestMesh, device: string): Promise<unknown[]> =>
  ((await queryStore(node.endpoints, `SELECT level FROM reading WHERE device = '${device}'`))[0]?.values ?? []).map(
    ([, level]) => level,
  );

const LEVELS = Array.from({ length: READINGS }, (_, at) => at + 0.5);

/** A function to read each kind of user-visible data, by name. Taking a backup counts as one kind. */
const READS: Record<string, (node: TestMesh) => Promise<unknown>> = {
  'alert rules': (node) => ask(node, '/alerts/rules'),
  labels: async (node) => (await ask<{ labels: unknown }>(node, '/device-labels')).labels,
  'KV data': (node) => keysOf(node, 'app/'),
  'audit log': (node) => keysOf(node, 'lattice/ledger/entries/').then((entries) => entries.slice(0, 3)),
  'dead letters': (node) => ask(node, '/dead-letters'),
  'device list': async (node) => (await ask<{ device: string }>(node, '/devices/home/in-chunk')).device,
  artifact: async (node) => {
    const backup = await post(node, `${node.endpoints.gateways[0]?.http}/v1/admin/snapshot`);
    return backup.split('\n').filter((line) => line.startsWith('{"type":"chunk"'));
  },
  backup: async (node) =>
    (await post(node, `${node.endpoints.gateways[0]?.http}/v1/admin/snapshot`)).includes('app/plan'),
  'points in the store log': async (node) =>
    (await queryStore(node.endpoints, 'SELECT level FROM imported'))[0]?.values,
  ...Object.fromEntries(DEVICES.map((device) => [`readings ${device}`, (node: TestMesh) => levelsOf(node, device)])),
};

async function publish(node: TestMesh, login: Login, payloads: string[]): Promise<void> {
  const { client } = await connectTo(node, { ...login, clientId: login.username });
  await Promise.all(
    payloads.map((payload) => client.publishAsync(`mesh/v1/home/${login.username}/state`, payload, { qos: 1 })),
  );
  await client.endAsync();
}

const publishReadings = (node: TestMesh, login: Login): Promise<void> =>
  publish(
    node,
    login,
    LEVELS.map((level, at) => JSON.stringify({ level, ts: Date.now() - 600_000 + at * 1_000 })),
  );

/** Publishes until the journal drops its first segment, so that accounts survive only in checkpoints and accounts.json. */
async function rollJournalOver(node: TestMesh): Promise<void> {
  const { username, password } = node.endpoints;
  const { client } = await connectTo(node, { username, password });
  await eventually(async () => {
    await client.publishAsync('homeassistant/filler', 'x'.repeat(60_000), { qos: 1, retain: true });
    assert.deepEqual(globSync('broker-1/journal/00000000000000000000.log', { cwd: node.dataDir }), []);
  });
  await client.publishAsync('homeassistant/filler', '', { qos: 1, retain: true });
  await client.endAsync();
}

/** Kills the node once each log's end mark (the file that records where the log ends) is current. It lags by up to 100 ms. */
async function kill(node: TestMesh): Promise<void> {
  const marks = (): Promise<unknown[]> =>
    Promise.all(['broker-1/journal', 'store/log'].map((log) => readEndMark(nodeLogFs, join(node.dataDir, log))));
  let before: unknown;
  await eventually(
    async () => {
      const [earlier, now] = [before, await marks()];
      before = now;
      assert.deepEqual(now, earlier);
    },
    60_000,
    300,
  );
  process.kill(node.pid, 'SIGKILL');
  await node.interrupt();
}

export async function recordNode(): Promise<Recording> {
  const node = Object.assign(await TestMesh.prepare(), { command: 'serve' as const });
  try {
    return await fill(node);
  } catch (error) {
    await node.destroy();
    throw error;
  }
}

async function fill(node: TestMesh): Promise<Recording> {
  node.configure(SETTINGS);
  await node.up();
  const device = async (username: string, action = ''): Promise<Login> => {
    const { password } = await ask<Login>(node, `/devices/home/${username}${action}`, {});
    return { username, password };
  };
  const user = { username: 'grower', password: 'a password for tests' };
  const firmware = join(node.dataDir, '..', `${node.dataDir.split('/').at(-1)}.bin`);
  writeFileSync(firmware, 'firmware image\n');
  await Promise.all([
    node.cli('user add', user.username, '--password', user.password),
    node.cli('artifact put firmware', firmware).finally(() => nodeLogFs.unlink(firmware)),
  ]);
  const [inChunk, inBuffer, inJournal] = [await device(DEVICES[0]), await device(DEVICES[1]), await device(DEVICES[2])];
  const revoked = [await device('stolen'), await device('rotated')];
  await ask(node, '/devices/home/stolen', undefined, 'DELETE');
  const rotated = await device('rotated', '/rotate');
  await ask(node, '/alerts/rules', { name: 'freezer', when: 'temperature > -15' });
  await ask(node, '/devices/home/in-chunk/label', { label: 'Cold room' });
  const success = [{ op: 'put', key: 'app/plan', value: 'summer' }];
  await ask(node, '/v1/coordination/transaction', { compare: [], success, failure: [] });
  await publish(node, rotated, ['not a reading']);
  await eventually(async () => assert.match(JSON.stringify(await ask(node, '/dead-letters')), /rotated/));
  await ask(node, '/dead-letters/discard', { ids: 'all' });
  await rollJournalOver(node);

  const store = async (login: Login): Promise<void> => {
    await publishReadings(node, login);
    await eventually(async () => assert.deepEqual(await levelsOf(node, login.username), LEVELS));
  };
  await store(inChunk);
  await post(node, `${node.endpoints.store.url}/store/compact`);
  await store(inBuffer);
  const data: Recording['data'] = {};
  for (const [name, read] of Object.entries(READS)) data[name] = await read(node);
  await kill(node);

  // Make the gateway think that it is short of disk space, so that it leaves the next readings in the broker's journal.
  node.configure({ ...SETTINGS, gateway: { buffer: { freeBytesMin: 2 ** 50 } } });
  await node.launch();
  await eventually(async () => assert((await ask<GatewayStatus>(node, '/status')).buffer.refuses));
  await publishReadings(node, inJournal);
  data['readings in-journal'] = LEVELS;
  const points = LEVELS.map((level, at) => [1_600_000_000_000 + at, level]);
  const lines = points.map(([timeMs, level]) => `imported level=${level} ${timeMs}`);
  await post(node, `${node.endpoints.store.url}/write?db=lattice&precision=ms`, lines.join('\n'));
  data['points in the store log'] = points;
  await kill(node);
  const settingsFile = join(node.dataDir, 'settings.yaml');
  await writeMirrored(settingsFile, JSON.stringify(SETTINGS), { isPlain: true });
  // Backdate settings.yaml, or the node could mistake a test's corruption of it for a user's edit.
  utimesSync(settingsFile, 1, 1);
  const { username, password } = node.endpoints;
  return { node, valid: [{ username, password }, user, inChunk, rotated], revoked, data };
}

/** The names of the logins that the broker accepts. */
export async function accepted(node: TestMesh, logins: readonly Login[]): Promise<string[]> {
  const names: string[] = [];
  for (const login of logins) {
    const connection = await connectTo(node, { ...login, clientId: login.username }).catch(() => undefined);
    await connection?.client.endAsync();
    if (connection !== undefined) names.push(login.username);
  }
  return names;
}

/** The names of the data that differ from the recording, or cannot be read. */
export async function lostData(node: TestMesh, { data }: Recording): Promise<string[]> {
  const lost: string[] = [];
  for (const [name, read] of Object.entries(READS)) {
    if (!isDeepStrictEqual(await read(node).catch((error: unknown) => error), data[name])) lost.push(name);
  }
  return lost;
}
