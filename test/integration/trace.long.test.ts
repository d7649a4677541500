import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import mqtt from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { gatewayShards } from '../../cli/clients/gateway-api.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { type DeviceRejections, shardOf, type TracedMessage } from '../../core/protocol/index.ts';
import { planMesh } from '../../core/site/local-mesh/index.ts';
import { eventually } from '../support/eventually.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { TestClock, TestCommand } from '../support/in-process/index.ts';
import { Laptop } from '../support/laptop.ts';
import { SeparateParts } from './separate-parts.ts';

type Event = TracedMessage & { type: string };
type Login = { username: string; password: string };

const laptop = new Laptop({ inProcess: true });
const logins: Record<string, Login> = {};
let clock: TestClock;
let mesh: SeparateParts;
let links: FaultProxy[] = [];
/** The HTTP status with which a fake second store answers writes: 204 accepts, 400 rejects, and 503 means down. */
let copyStatus: 204 | 400 | 503 = 204;
const copy = createServer((request, response) => {
  const error = copyStatus === 400 ? 'partial write: field type conflict' : 'overloaded';
  request.resume().on('end', () => response.writeHead(copyStatus).end(JSON.stringify({ error })));
});

async function publish(broker: number, login: Login, topic: string, payloads: string[], qos: 0 | 1 = 1): Promise<void> {
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${mesh.broker(broker).port}`, {
    ...login,
    protocolVersion: 5,
    reconnectPeriod: 0,
  });
  try {
    for (const payload of payloads) await client.publishAsync(topic, payload, { qos });
  } finally {
    await client.endAsync();
  }
}

const traces: TestCommand[] = [];

/** Starts a trace. Returns a function that lists its events of one type so far. */
async function startTrace(args: string): Promise<(type: string) => Event[]> {
  const context = join(laptop.folder, 'config/lattice/contexts/home');
  const running = new TestCommand(['trace', ...args.split(' '), '--json', '--data', context]);
  traces.push(running);
  await running.prints(/"start"/);
  return (type) =>
    running.printed.stdout
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Event)
      .filter((event) => event.type === type);
}

const pathOf = ({ hops }: Event): string[] => hops.map(({ hop, state, code }) => `${hop} ${code ?? state}`);
const STORED = ['gateway passed', 'decoder passed', 'buffer passed', 'store passed', 'store passed'];

/** The index of the gateway that owns a device's shard, which is also the index of its broker. */
async function ownerOf(device: string): Promise<number> {
  const view = await gatewayShards(mesh.endpoints, mesh.endpoints.gateways[0]!);
  const index = mesh.endpoints.gateways.findIndex(({ id }) => id === view?.shards[shardOf('home', device)]?.owner);
  expect(index).not.toBe(-1);
  return index;
}

beforeAll(async () => {
  await once(copy.listen(0, '127.0.0.1'), 'listening');
  clock = TestClock.install();
  mesh = await SeparateParts.prepare();
  const { brokers } = planMesh({ brokers: 2, gateways: 2, devices: 0, demo: false, portBase: mesh.portBase });
  links = await Promise.all(brokers.map(({ linkPort }) => FaultProxy.open(linkPort)));
  const peer = (index: number) => ({ id: brokers[index]?.id, host: '127.0.0.1', port: links[index]?.port });
  const url = `http://127.0.0.1:${(copy.address() as AddressInfo).port}/write`;
  mesh.configure({
    'broker-1': { links: { peers: [peer(1)] } },
    'broker-2': { links: { peers: [peer(0)] } },
    gateway: { copies: [{ driver: 'line-protocol', url }], replication: { backoffMsMax: 500 } },
  });
  await mesh.startAll({ brokers: 2, gateways: 2, stores: 1 });
  const data = `--data ${mesh.dataDir}`;
  for (const [name, kind] of [['kitchen'], ['plug', 'tasmota'], ['hub', 'zigbee2mqtt']] as const) {
    const { password } = await laptop.json(`device add ${name} ${kind ? `--kind ${kind} ` : ''}${data}`);
    logins[name] = { username: name, password };
  }
  await laptop.output(`user add rita --role operator --password a-long-password --deny mesh/v1/home/safe/# ${data}`);
  await laptop.output(`user set rita --role reader ${data}`);
  const { port } = new URL(mesh.endpoints.gateways[0]!.http);
  await laptop.output(`login https://127.0.0.1:${port} --name home --username rita --password a-long-password`);
});

afterAll(async () => {
  await laptop.destroy();
  await Promise.all(traces.map((trace) => trace.interrupt()));
  await Promise.resolve(mesh?.destroy()).finally(() => clock?.uninstall());
  await Promise.all(links.map((link) => link.close()));
  copy.closeAllConnections();
  copy.close();
});

describe('lattice trace, run by a reader after lattice login', () => {
  const STATE = 'mesh/v1/home/kitchen/state';

  it('follows a reading across a link into both stores, and names the stops before the buffer', async () => {
    const kitchen = logins['kitchen']!;
    const far = 1 - (await ownerOf('kitchen'));
    const events = await startTrace('kitchen --count 5');
    await expect(publish(far, { ...kitchen, password: 'wrong' }, STATE, [])).rejects.toThrow();
    await expect(publish(far, kitchen, 'mesh/v1/home/hall/state', ['{}'])).rejects.toThrow();
    const reading = JSON.stringify({ ts: Date.now(), boot: 'a1', seq: 1, temperature: 21 });
    await publish(far, kitchen, STATE, [reading, reading, '{"temperature":']);
    await eventually(() => expect(events('end')).toMatchObject([{ traced: 5, stored: 1 }]));
    const crossed = ['broker passed', 'link passed'];
    expect(events('message').map(pathOf).sort()).toEqual([
      ['broker AUTH_FAILED'],
      ['broker TOPIC_FORBIDDEN'],
      [...crossed, 'gateway passed', 'decoder DUPLICATE'],
      [...crossed, 'gateway passed', 'decoder READING_NOT_JSON'],
      [...crossed, ...STORED],
    ]);
    const { hops } = events('message').find(({ outcome }) => outcome === 'stored')!;
    expect(hops.slice(0, 3).map(({ node }) => node)).toEqual([
      `broker-${far + 1}`,
      `broker-${2 - far}`,
      `gateway-${2 - far}`,
    ]);
    expect(hops.every(({ atMs = 0 }) => Math.abs(atMs - Date.now()) < 600_000)).toBe(true);

    // The gateway that does not own the device reports the same.
    const url = `${mesh.endpoints.gateways[far]?.http}/devices/home/kitchen/rejections`;
    const { rejections } = (await (await gatewayRequest(url, { account: mesh.endpoints })).json()) as DeviceRejections;
    expect(rejections.map(({ code }) => code).sort()).toEqual(['AUTH_FAILED', 'READING_NOT_JSON', 'TOPIC_FORBIDDEN']);
  });

  it('follows Tasmota, and one node of a Zigbee2MQTT hub, at QoS 0', async () => {
    const [plug, lamp] = await Promise.all([startTrace('plug --count 2'), startTrace('hub.lamp')]);
    await publish(await ownerOf('plug'), logins['plug']!, 'tele/plug/LWT', ['Online'], 0);
    await publish(await ownerOf('plug'), logins['plug']!, 'tele/plug/SENSOR', ['{"ENERGY":{"Power":61}}'], 0);
    await publish(0, logins['plug']!, 'tele/plug/WATTS', ['61'], 0);
    for (const node of ['door', 'lamp'])
      await publish(await ownerOf('zigbee2mqtt'), logins['hub']!, `zigbee2mqtt/${node}`, ['{"battery":80}'], 0);
    await eventually(() => expect([...plug('end'), ...lamp('end')]).toHaveLength(2));
    expect(
      Object.fromEntries([...plug('message'), ...lamp('message')].map((each) => [each.topic, pathOf(each)])),
    ).toEqual({
      'tele/plug/LWT': ['broker passed', 'gateway passed', 'decoder ignored'],
      'tele/plug/SENSOR': ['broker passed', ...STORED],
      'tele/plug/WATTS': ['broker NO_INPUT'],
      'zigbee2mqtt/lamp': ['broker passed', ...STORED],
    });
  });

  it('says what it knows when nothing arrives, and refuses a device that the user may not read', async () => {
    const [silent, unknown, denied] = await Promise.all(
      ['kitchen', 'kitche', 'safe'].map((device) => laptop.run(`trace ${device} --timeout 1`)),
    );
    expect(silent).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/No reading arrived.*Not connected.*Last reading.*Wrong password/s),
    });
    expect(unknown).toMatchObject({ code: 1, stdout: expect.stringMatching(/Unknown name.*Similar names: kitchen/s) });
    expect(denied).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('TOPIC_FORBIDDEN') });
  });

  it('waits at a link that is down and at a store that is down, which then rejects the reading', async () => {
    const far = 1 - (await ownerOf('kitchen'));
    const events = await startTrace('kitchen');
    const waits = (): string[] => events('waiting').flatMap(pathOf);
    copyStatus = 503;
    for (const link of links) link.cut();
    await publish(far, logins['kitchen']!, STATE, ['{"temperature":22}']);
    await eventually(() => expect(waits()).toContain('link LINK_DOWN'));
    for (const link of links) link.mend();
    await eventually(() => expect(waits()).toContain('store STORE_UNREACHABLE'));
    copyStatus = 400;
    await eventually(() => expect(events('message')).toHaveLength(1));
    expect(pathOf(events('message')[0]!).slice(-2)).toEqual(['store passed', 'store STORE_REJECTED']);
    copyStatus = 204;
  });

  it('waits for a shard without an owner, and ends once its gateway has restarted', async () => {
    const owner = await ownerOf('kitchen');
    const events = await startTrace('kitchen');
    // With one of two gateways down there is no quorum to move its shard, so the message waits at the broker.
    await mesh.end(`gateway-${owner + 1}`);
    await publish(owner, logins['kitchen']!, STATE, ['{"temperature":23}']);
    await eventually(() => expect(events('waiting').flatMap(pathOf)).toContain('gateway NO_SHARD_OWNER'));
    await mesh.start(`gateway-${owner + 1}`);
    await eventually(() => expect(events('message')).toHaveLength(1));
    const message = events('message')[0]!;
    // Ignore the link hop, since the gateway may reconnect to either broker.
    const path = pathOf(message).filter((hop) => hop !== 'link passed');
    // Accept both outcomes: the gateway traces the message only if the trace request reaches it before it fetches the shard.
    expect([
      ['unknown', 'broker passed', 'gateway unknown'],
      ['stored', 'broker passed', ...STORED],
    ]).toContainEqual([message.outcome, ...path]);
  });
});
