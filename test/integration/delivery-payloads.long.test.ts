import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectToBroker } from '../../cli/clients/mqtt.ts';
import { DELIVERY } from '../../core/operations/delivery.ts';
import { READING_LIMITS } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { kill } from '../server/served-node.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { TestClock } from '../support/in-process/index.ts';
import { lattice } from '../support/mesh.ts';
import { statusOf } from '../support/mesh-faults.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { ExpectedCounts, expectStoredOnce, settled } from './delivery.ts';
import { KillableNode } from './killable-node.ts';

/* What third-party firmware sends: restarting counters, repeated timestamps, invalid payloads and retained readings. */
const expected = new ExpectedCounts();
const remote = new PlainBroker();
let mesh: KillableNode;

const cli = (...args: string[]): ReturnType<typeof lattice> => lattice(...args, '--data', mesh.dataDir);

beforeAll(async () => {
  await remote.start();
  mesh = await KillableNode.prepare();
  const routes = [{ direction: 'in', filter: '+/+', localPrefix: 'mesh/v1/home/', remotePrefix: 'remote/' }];
  mesh.configure({ broker: { bridges: [{ id: 'remote', url: remote.url, protocolVersion: 4, routes }] } });
  await mesh.up();
});

afterAll(async () => {
  await Promise.resolve(mesh?.destroy()).finally(() => TestClock.current?.uninstall());
  await remote.kill();
});

it.each([
  ['no-boot', () => ({})],
  ['no-boot-with-ts', (ts: number) => ({ ts })],
  ['constant-boot', (ts: number) => ({ boot: 'a', ts })],
])('stores every reading when seq restarts: %s', async (device, header) => {
  const startMs = Date.now();
  await publish(
    device,
    [1, 2, 3, 1, 2, 3].map((seq, v) => ({ ...header(startMs + v), seq, v })),
  );
  expected.add({ stored: 6 });
  await expected.expectStatus(mesh);
  expect(await valuesOf(device)).toEqual([0, 1, 2, 3, 4, 5]);
});

it("counts a device's retry as a duplicate, and a second reading at one timestamp as an overwrite", async () => {
  const ts = Date.now();
  await publish('retry', Array(2).fill({ ts, boot: 'a', seq: 1, v: 1 }));
  await publish(
    'stuck-clock',
    [1, 2].map((v) => ({ ts, v })),
  );
  expected.add({ stored: 3, duplicates: 1, overwritten: 1 });
  await expected.expectStatus(mesh);
  expect([await valuesOf('retry'), await valuesOf('stuck-clock')]).toEqual([[1], [2]]);
});

it('counts and keeps 49 rejected messages of 65, and names the device and the reasons', async () => {
  const kinds = ['{"v":1', '[]', '{"v":{}}', '{"temperature":"warm"}', '{"v":[]}', '{"ts":1}', '{}'];
  const invalid = kinds.flatMap((payload) => Array<string>(7).fill(payload));
  const valid = [...Array(16).keys()];
  await publish('sloppy', [...invalid, ...valid.map((v) => ({ v }))]);
  expected.add({ stored: 16, rejected: 49 });
  await expected.expectStatus(mesh, 1);
  expect(await valuesOf('sloppy')).toEqual(valid);
  expect((await cli('status')).stdout).toMatch(/^home\/sloppy +rejected +7 +READING_NOT_JSON/m);
  const { letters } = DELIVERY.deadLetters.response.parse(
    JSON.parse((await cli('dead-letter', 'list', '--json')).stdout)[0],
  );
  expect(letters.map(({ record }) => record)).toEqual(invalid);
});

it('stores a retained reading once over two restarts, also through a bridge, and keeps the totals', async () => {
  const devices = new CountingDevices(mesh, 'retained', { retain: true });
  await devices.publish(1);
  await untilBridged();
  await remote.say('remote/bridged/state', '{"v":1}', { retain: true });
  expected.add({ stored: 2 });
  await expected.expectStatus(mesh, 1);
  // A remote broker without the bridge's session redelivers its retained message on subscription.
  await mesh.interrupt();
  await remote.kill();
  await remote.start();
  await remote.say('remote/bridged/state', '{"v":1}', { retain: true });
  await mesh.spawn();
  await untilBridged();
  await kill(mesh);
  // No other process runs from here on, so the test can switch to a TestClock.
  TestClock.install();
  await mesh.up();
  await untilBridged();
  // Publish new readings, which queue behind any redelivered message and so prove that it has been handled.
  await remote.say('remote/bridged/state', '{"v":2}');
  await devices.publish(20);
  expected.add({ stored: 21 });
  await expected.expectStatus(mesh, 1);
  await expectStoredOnce(devices);
  expect(await valuesOf('bridged')).toEqual([1, 2]);
});

it('replays a message that has become valid, and exits with 0 once the others are discarded', async () => {
  const validFromMs = Date.now() + 5_000;
  await publish('fast-clock', [{ ts: validFromMs + READING_LIMITS.futureMsMax, v: 1 }]);
  await settled(async () => expect(Date.now()).toBeGreaterThan(validFromMs + 500));
  await settled(async () => expect((await statusOf(mesh)).gateways[0]?.deadLetters).toBe(50));
  const { stored, refused } = JSON.parse((await cli('dead-letter', 'replay', '--all', '--json')).stdout);
  expected.add({ stored: 1 });
  expect([stored, refused.length]).toEqual([1, 49]);
  expect((await cli('dead-letter', 'discard', '--all')).stdout).toBe('49 discarded.\n');
  expect((await cli('audit', 'list')).stdout).toMatch(/dead-letter\.replay.*\n.*dead-letter\.discard/s);
  await expected.expectStatus(mesh);
});

it('reports the readings of a lost store folder until they are acknowledged', async () => {
  const { storePoints } = await statusOf(mesh);
  await mesh.interrupt();
  rmSync(join(mesh.dataDir, 'store'), { recursive: true });
  await mesh.up();
  await settled(async () => expect(await statusOf(mesh)).toMatchObject({ code: 1, storeLacks: storePoints }));
  expect((await cli('gap', 'ack', 'store')).code).toBe(0);
  await settled(async () => expect(await statusOf(mesh)).toMatchObject({ code: 0, storeLacks: storePoints }));
});

/** Publishes the payloads in one burst, so that several arrive in the same millisecond. */
async function publish(device: string, payloads: readonly (string | object)[]): Promise<void> {
  const client = await connectToBroker(mesh.endpoints, mesh.broker(0));
  const texts = payloads.map((payload) => (typeof payload === 'string' ? payload : JSON.stringify(payload)));
  await Promise.all(texts.map((text) => client.publishAsync(`mesh/v1/home/${device}/state`, text, { qos: 1 })));
  await client.endAsync();
}

async function valuesOf(device: string): Promise<number[]> {
  const [series] = await queryStore(mesh.endpoints, `SELECT "v" FROM "reading" WHERE "device" = '${device}'`);
  return (series?.values ?? []).map(([, v]) => Number(v)).sort((a, b) => a - b);
}

/** Resolves once a message that is not a reading has crossed the bridge. */
async function untilBridged(): Promise<void> {
  const client = await settled(() => connectToBroker(mesh.endpoints, mesh.broker(0)));
  let hasCrossed = false;
  client.on('message', () => {
    hasCrossed = true;
  });
  await client.subscribeAsync('mesh/v1/home/bridged/reply');
  await settled(async () => {
    await remote.say('remote/bridged/reply', '{}');
    expect(hasCrossed).toBe(true);
  });
  await client.endAsync();
}
