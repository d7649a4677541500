import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { connectToBroker } from '../../cli/clients/mqtt.ts';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { tokenResponseSchema } from '../../core/operations/node-api.ts';
import { meshDelivery } from '../../core/protocol/index.ts';
import { readSettings } from '../../core/site/local-mesh/index.ts';
import { askNodes, nodeRequest } from '../../core/site/local-mesh/node-client.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { decodeToken, encodeToken } from '../../server/tokens.ts';
import { kill } from '../server/served-node.ts';
import { freePortBase } from '../support/free-port.ts';
import { TestCommand } from '../support/in-process/index.ts';
import { isRunning, lattice, TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { KillableNode } from './killable-node.ts';

/** Enough devices that both gateways own some of them. */
const DEVICES = 20;

/** The ports that a process's established TCP connections lead to. */
function remotePortsOf(pid: number): number[] {
  const files = readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`);
    } catch {
      return [];
    }
  });
  const rows = readFileSync(`/proc/${pid}/net/tcp`, 'utf8').split('\n');
  return rows.flatMap((row) => {
    const [, , remote = '', state, , , , , , inode] = row.trim().split(/\s+/);
    return state === '01' && files.includes(`socket:[${inode}]`) ? Number.parseInt(remote.slice(-4), 16) : [];
  });
}

describe('lattice serve, from an `up` folder to two nodes and back to one', () => {
  let first: TestMesh;
  let second: KillableNode;
  let token: string;
  let rounds = 0;
  beforeAll(async () => {
    first = await TestMesh.start('--no-demo', '--brokers', '2', '--gateways', '2');
    second = await KillableNode.prepare();
  });
  afterAll(() => Promise.all([first?.destroy(), second?.destroy()]));

  async function command(node: TestMesh, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await lattice(...args, '--data', node.dataDir);
    expect(code, stderr).toBe(0);
    return stdout.trim();
  }
  const count = async (node: TestMesh, measurement: string) =>
    (await queryStore(node.endpoints, `SELECT count(level) FROM ${measurement}`))[0]?.values[0]?.[1];
  const balanced = (node: TestMesh) =>
    patiently(
      async () => {
        const counts = { stored: rounds * DEVICES, queued: 0, dropped: 0 };
        const status = await fullStatus(node.dataDir);
        expect(status, JSON.stringify(status.account)).toMatchObject({ closed: true, delivery: { counts } });
      },
      60_000,
      500,
    );

  /** Waits until the gateway sees nothing queued. When a node is removed, whatever was last seen queued at it counts as dropped. */
  const settledAt = (node: TestMesh, gateway: string) =>
    patiently(async () => {
      const survivor = (await fullStatus(node.dataDir)).gateways.filter(({ id }) => id === gateway);
      expect(meshDelivery(survivor)?.counts).toMatchObject({ stored: rounds * DEVICES, queued: 0 });
    });

  /** Publishes plain and numbered readings, and waits until the node's store has all so far. */
  async function storesReadings(node: TestMesh): Promise<void> {
    const client = await connectToBroker(node.endpoints, node.broker(0));
    for (let device = 0; device < DEVICES; device++) {
      const reading = { level: rounds, ...(device % 2 === 0 && { boot: 'a', seq: rounds }) };
      await client.publishAsync(`mesh/v1/home/tank-${device}/state`, JSON.stringify(reading), { qos: 1 });
    }
    rounds++;
    await client.endAsync();
    await expect.poll(() => count(node, 'reading'), { interval: 250 }).toBe(rounds * DEVICES);
  }

  it('takes over the readings and the KV store of `up`, in one process, with --force-layout', async () => {
    await storesReadings(first);
    await command(first, 'kv', 'put', 'plan', 'summer');
    await settledAt(first, 'gateway-1');
    await first.interrupt();
    first.command = 'serve';
    first.configure({ gateway: { anomalies: {} }, broker: { bridges: [] }, 'broker-1': { wear: 'normal' } });
    await first.up('--force-layout');
    const { brokers, gateways, store } = first.endpoints;
    expect([...brokers, ...gateways, store].map(({ pid }) => pid)).toEqual([first.pid, first.pid, first.pid]);
    expect(await command(first, 'kv', 'get', 'plan')).toContain('summer');
    await storesReadings(first);
    await command(first, 'gap', 'ack', '--all');
    await balanced(first);
  });

  it('has no TCP connection to its own broker, and the store still learns of a new account', async () => {
    const { port } = first.broker(0);
    const device = await connectToBroker(first.endpoints, first.broker(0));
    expect(remotePortsOf(process.pid)).toContain(port);
    await device.endAsync();
    const { password } = JSON.parse(await command(first, 'user', 'add', 'rita', '--role', 'reader', '--json'));
    const headers = { authorization: basicAuthHeader('rita', password) };
    const query = () => fetch(`${first.endpoints.store.url}/query?db=lattice&q=SHOW+MEASUREMENTS`, { headers });
    await expect.poll(async () => (await query()).status, { interval: 500 }).toBe(200);
    await expect.poll(() => remotePortsOf(first.pid)).not.toContain(port);
  });

  it('joins a node without disconnecting devices', async () => {
    const { store, username, password } = first.endpoints;
    // Write a point straight to the store. No gateway's buffer has it, so the new node can get it only from this store.
    const headers = { authorization: basicAuthHeader(username, password) };
    await fetch(`${store.url}/write?db=lattice&precision=s`, {
      method: 'POST',
      headers,
      body: 'old level=1 1600000000',
    });
    const device = await connectToBroker(first.endpoints, first.broker(0));
    ({ token } = JSON.parse(await command(first, 'token', 'create', '--json')));
    await second.spawn('--join', token);
    expect(device.connected).toBe(true);
    await device.endAsync();
    expect(readSettings(second.dataDir)).toEqual({ gateway: { anomalies: {} } });
    await patiently(async () =>
      expect(JSON.parse(await command(second, 'node', 'list', '--json')).nodes).toMatchObject([
        { name: 'node-1', online: true, raft: 'leader', history: 'complete' },
        { name: 'node-3', online: true, raft: 'learner', history: 'complete' },
      ]),
    );
    await storesReadings(second);
  });

  it('refuses a used, expired or wrong token, and changes nothing', async () => {
    const create = async (ttlMs: number) =>
      (await askNodes(first.endpoints, '/v1/tokens', { body: { ttlMs }, schema: tokenResponseSchema })).token;
    const valid = await create(3_600_000);
    const cases = {
      'TOKEN_USED: .* by node-3': token,
      'TOKEN_EXPIRED: .* expired at': await create(1),
      'TOKEN_INVALID: .* mistyped': valid.slice(0, -1),
      'TOKEN_INVALID: .* does not know': encodeToken({ ...decodeToken(valid), secret: 'wrong' }),
      'TOKEN_INVALID: .* another site': encodeToken({ ...decodeToken(valid), ca: 'wrong' }),
    };
    const files = () =>
      ['node.json', 'tokens.json'].map((name) => readFileSync(join(first.dataDir, 'node', name), 'utf8'));
    const before = files();
    const folder = join(second.dataDir, 'refused');
    const joinWith = async (text: string) =>
      new TestCommand(['serve', '--join', text, '--data', folder, '--port-base', `${await freePortBase()}`]).ended;
    for (const [reason, text] of Object.entries(cases)) {
      expect(await joinWith(text)).toMatchObject({ code: 3, stderr: expect.stringMatching(reason) });
      expect(existsSync(folder)).toBe(false);
    }
    const impostor = encodeToken({ ...decodeToken(valid), key: 'wrong' });
    expect((await joinWith(impostor)).stderr).toContain('not pinned');
    expect(files()).toEqual(before);
  });

  it('needs an operator for tokens, and a node certificate for the roster', async () => {
    const { endpoints } = first;
    const request = { body: { ttlMs: 1 }, schema: z.unknown(), ca: endpoints.ca, servername: 'node-1' };
    const url = endpoints.nodes?.[0]?.url;
    await expect(askNodes({ ...endpoints, ...endpoints.reader }, '/v1/tokens', request)).rejects.toThrow('operator');
    await expect(nodeRequest(`${url}/v1/tokens`, request)).rejects.toMatchObject({ code: 'AUTH_REQUIRED' });
    await expect(nodeRequest(`${url}/v1/sync`, request)).rejects.toThrow('node certificate');
  });

  it('stores and serves all readings with either node down', async () => {
    await kill(second);
    await storesReadings(first);
    await second.up('--join', token);
    await balanced(first);
    await patiently(async () => {
      const { gateways } = await fullStatus(first.dataDir);
      expect(gateways.flatMap(({ stores = [] }) => stores.map(({ behind }) => behind))).toEqual([0, 0, 0, 0]);
    });
    await kill(first);
    await storesReadings(second);
    expect(await count(second, 'old')).toBe(1);
    await second.interrupt();
    await second.up();
    await storesReadings(second);
    await first.up();
    await storesReadings(first);
    await balanced(second);
  });

  it('continues from the learner when the voter is removed, and shuts that node out', async () => {
    await settledAt(second, 'gateway-3');
    await command(second, 'node', 'remove', 'node-1', '--force');
    await expect.poll(() => isRunning(first.pid)).toBe(false);
    await expect(first.up()).rejects.toThrow(/code 4.*NODE_REMOVED/);
    expect(await command(second, 'kv', 'get', 'plan')).toContain('summer');
    await storesReadings(second);
    expect((await fullStatus(second.dataDir)).closed).toBe(false);
    await command(second, 'gap', 'ack', '--all');
    await balanced(second);
  });
});
