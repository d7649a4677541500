import { isDeepStrictEqual } from 'node:util';
import { connectAsync } from 'mqtt';
import { afterAll, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { CASES, type Case, checkCase, type Outcome, payloadAt } from '../core/inputs/cases.ts';
import { kill } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { TestMesh } from '../support/mesh.ts';
import { settled } from './delivery.ts';

const nodes: TestMesh[] = [];
afterAll(() => Promise.all(nodes.map((node) => node.destroy())));

async function serve(node: TestMesh, ...args: string[]): Promise<TestMesh> {
  nodes.push(node);
  await node.up(...args);
  return node;
}

async function api({ endpoints, portBase }: TestMesh, path: string, body?: object) {
  const own = endpoints.gateways.find(({ http }) => Math.abs(Number(new URL(http).port) - portBase) < 20);
  const authorization = basicAuthHeader(endpoints.username, endpoints.password);
  const response = await fetch(`${own?.http}${path}`, {
    headers: { authorization, 'content-type': 'application/json' },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return JSON.parse(text);
}

/** Uses the API where possible, which is faster than starting a command. */
async function addAccount(node: TestMesh, [name, ...args]: string[]): Promise<string> {
  const added = args.includes('--publish')
    ? await node.json('device add', name as string, ...args)
    : await api(node, `/devices/home/${name}`, { kind: args[1] });
  return added.password;
}

async function pointsAt(node: TestMesh): Promise<Outcome['points']> {
  const series = await queryStore(node.endpoints, 'SELECT * FROM reading GROUP BY device');
  return series.flatMap(({ tags, columns, values }) =>
    values.map((row) => ({
      device: tags?.['device'] as string,
      timeMs: new Date(row[0] as string).getTime(),
      fields: Object.fromEntries(columns.map((name, at) => [name, row[at]]).filter(([, value]) => value !== null)),
    })),
  );
}

// The last message of each case is decoded by a gateway that saw none of the others, through another broker.
it('decodes every case across a crash and a failover', async () => {
  const first = await serve(Object.assign(await TestMesh.prepare(), { command: 'serve', env: { TZ: 'UTC' } }));
  const passwords = new Map<string | undefined, string>();
  for (const { account } of CASES)
    if (!passwords.has(account[0])) passwords.set(account[0], await addAccount(first, account));
  const publish = async ({ portBase: port }: TestMesh, [username = '']: string[], messages: Case['messages']) => {
    const login = { username, password: passwords.get(username) ?? '', reconnectPeriod: 0 };
    const client = await eventually(() => connectAsync({ host: '127.0.0.1', port, ...login }));
    for (const { topic, payload } of messages)
      await client.publishAsync(topic, payloadAt(payload, Date.now()), { qos: 1 });
    await client.endAsync();
  };
  const fromMs = Date.now();
  for (const { account, messages } of CASES) await publish(first, account, messages.slice(0, -1));
  const drained = () =>
    settled(async () => expect((await fullStatus(first.dataDir)).delivery?.counts).toMatchObject({ queued: 0 }));
  await drained();
  await kill(first);
  await first.up();

  const join = async () => serve(await TestNode.prepare(), '--join', (await first.json('token create')).token);
  const [second] = [await join(), await join()];
  await settled(async () => {
    const ready = { online: true, raft: expect.stringMatching(/leader|voter/) };
    expect((await second.json('node list')).nodes).toMatchObject([ready, ready, ready]);
  });
  await drained();
  // Read the earlier points before the kill, since the new nodes' stores may not have copied them yet.
  const earlier = await pointsAt(first);
  await kill(first);

  for (const { account, messages } of CASES) await publish(second, account, messages.slice(-1));
  const toMs = Date.now();
  await settled(async () => {
    const devices: { device: string; issues?: { field: string }[] }[] = await api(second, '/devices');
    const outcome: Outcome = {
      points: [
        ...earlier,
        ...(await pointsAt(second)).filter(
          (point) => !earlier.some((each) => each.device === point.device && isDeepStrictEqual(each, point)),
        ),
      ],
      issues: devices.flatMap(({ device, issues = [] }) => issues.map(({ field }) => ({ device, field }))),
      fromMs,
      toMs,
    };
    const faults = CASES.flatMap((each) => {
      try {
        checkCase(each, outcome);
        return [];
      } catch (error) {
        return String(error);
      }
    });
    expect(faults).toEqual([]);
  });
});
