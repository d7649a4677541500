import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { json, kill } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { lattice } from '../support/mesh.ts';
import { settled } from './delivery.ts';
import { KillableNode } from './killable-node.ts';

/* Inputs whose meaning depends on earlier messages. The steps share one node, and run in order. */

const MOTION = 'binary_sensor.motion';
const START_MS = Math.floor(Date.now() / 1_000) * 1_000;
const passwords = new Map<string, string>();
let node: KillableNode;
let page = '';
const web = createServer((_, response) => response.end(page));

const connect = (username: string) =>
  eventually(() =>
    connectAsync({
      host: '127.0.0.1',
      port: node.portBase,
      username,
      password: passwords.get(username) ?? '',
      reconnectPeriod: 0,
    }),
  );

async function add(name: string, options = ''): Promise<void> {
  passwords.set(name, (await json<{ password: string }>(node, `device add ${name} ${options}`.trim())).password);
}

async function publish(username: string, ...messages: [topic: string, payload: unknown][]): Promise<void> {
  const client = await connect(username);
  await Promise.all(
    messages.map(([topic, payload]) => client.publishAsync(topic, JSON.stringify(payload), { qos: 1 })),
  );
  await client.endAsync();
}

const stored = async (device: string, field: string) =>
  (await queryStore(node.endpoints, `SELECT "${field}" FROM reading WHERE device = '${device}'`))[0]?.values ?? [];
const entry = async (device: string) =>
  (
    await gatewayRequest(`${node.endpoints.gateways[0]?.http}/devices/home/${device}`, { account: node.endpoints })
  ).json();
const becomes = (device: string, expected: object) =>
  settled(async () => expect(await entry(device)).toMatchObject(expected));
const balances = (overwritten: number, storeLacks = 0) =>
  settled(async () =>
    expect(await fullStatus(node.dataDir)).toMatchObject({
      storeLacks,
      delivery: { counts: { queued: 0, rejected: 0, overwritten } },
    }),
  );
const sendLog = (count: number) =>
  publish('logger', [
    'mesh/v1/home/logger/state',
    Array.from({ length: count }, (_, at) => ({ ts: START_MS - (at + 1) * 1_000, n: at })),
  ]);
const move = (delayS: number) =>
  publish(
    'rf',
    [
      'homeassistant/binary_sensor/pir/motion/config',
      { stat_t: 'rf/pir', val_tpl: '{{ value_json.m }}', off_delay: delayS },
    ],
    ['rf/pir', { m: 'ON', lux: 3 }],
  );

beforeAll(async () => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  node = await KillableNode.prepare();
  await Promise.all([node.up(), once(web.listen(0, '127.0.0.1'), 'listening')]);
  await Promise.all([add('rf', '--kind homeassistant'), add('logger')]);
});

afterAll(async () => {
  web.close().closeAllConnections();
  await node?.destroy();
  vi.unstubAllEnvs();
});

it('turns a motion sensor off, and lists the key that it does not announce', async () => {
  await move(1);
  await becomes('rf.pir', { metrics: { [MOTION]: false } });
  await settled(async () =>
    expect((await stored('rf.pir', MOTION)).slice(0, 2).map(([, value]) => value)).toEqual([1, 0]),
  );
  expect((await lattice('device', 'show', 'rf.pir', '--data', node.dataDir)).stdout).toMatch(
    /Unread keys of rf\/pir.*: lux/,
  );
});

it('ends an automation and an alert when the motion sensor goes off', async () => {
  await add('lamp', '--kind tasmota');
  const [lamp, commands] = [await connect('lamp'), [] as string[]];
  lamp.on('message', (_, payload) => {
    commands.push(String(payload));
    lamp.publish('stat/lamp/POWER', payload);
  });
  await lamp.subscribeAsync('cmnd/lamp/POWER');
  await lamp.publishAsync('stat/lamp/POWER', 'OFF');
  await becomes('lamp', { metrics: { relay: false } });
  await json(node, `automation add light --when ${MOTION}==1 --device rf.pir --switch lamp`);
  await json(node, `alert add visitor --when ${MOTION}==1 --device rf.pir`);
  const events = async () => (await queryStore(node.endpoints, 'SELECT * FROM alert'))[0]?.values.length;
  await move(3_600);
  await settled(async () => expect([commands.at(-1), await events()]).toEqual(['ON', 1]));
  await move(1);
  await settled(async () => expect([commands.at(-1), await events()]).toEqual(['OFF', 2]));
  await json(node, 'automation remove light');
  await lamp.endAsync();
});

it('counts resent readings as overwritten, also after a restart, and still reports lost ones', async () => {
  await sendLog(1_000);
  await sendLog(1_000);
  await balances(1_000);
  await node.interrupt();
  await node.up();
  await publish('logger', ['mesh/v1/home/logger/state', { n: -1 }]);
  await becomes('logger', { metrics: { n: -1 } });
  await sendLog(1_200);
  await balances(2_000);
  await queryStore(node.endpoints, `DELETE FROM reading WHERE device = 'logger' AND time < ${START_MS - 1_197_000}ms`);
  // Also remove the tombstones that record deliberate deletions, so that the three readings deleted above count as lost.
  await queryStore(node.endpoints, 'DELETE FROM deletion');
  await balances(2_000, 3);
});

it('turns a renamed motion sensor off after a crash [full]', async () => {
  await node.interrupt();
  await node.spawn();
  await becomes('rf.pir', { metrics: { [MOTION]: false } });
  await json(node, 'device rename rf.pir hall');
  const sinceMs = Date.now() - 500;
  const isNewMotion = ([time, value]: unknown[]) => value === 1 && new Date(time as string).getTime() > sinceMs;
  await move(5);
  await settled(async () => expect((await stored('hall', MOTION)).some(isNewMotion)).toBe(true));
  await kill(node);
  await node.up();
  await settled(async () => expect((await stored('hall', MOTION)).at(-1)?.[1]).toBe(0));
  await becomes('hall', { metrics: { [MOTION]: false } });
});

it("reads polled and uploaded times in the site's zone, and fails a poll that answers with an error", async () => {
  page = JSON.stringify({ time: new Date(START_MS + 9 * 3_600_000).toISOString().slice(0, 19), level: 7 });
  const url = `http://127.0.0.1:${(web.address() as AddressInfo).port}/`;
  expect((await json<{ metrics: object }>(node, `device add tank --poll ${url} --every 500ms`)).metrics).toEqual({
    level: 7,
  });
  const upload = await json<{ url: string }>(node, 'device add well --kind http');
  expect(
    (await fetch(`http://127.0.0.1:${node.portBase}${new URL(upload.url).pathname}`, { method: 'POST', body: page }))
      .ok,
  ).toBe(true);
  for (const device of ['tank', 'well'])
    await settled(async () =>
      expect(new Date((await stored(device, 'level'))[0]?.[0] as string).getTime()).toBe(START_MS),
    );
  page = '{"error":"busy"}';
  await becomes('tank', {
    availability: 'offline',
    metrics: { level: null },
    meta: { poll: { error: expect.stringContaining('usual fields') } },
  });
  expect(await entry('tank')).toHaveProperty('metrics', { level: null });
  page = '{"depth":2}';
  expect(await json(node, `device set tank --poll ${url}`)).toMatchObject({ metrics: { depth: 2 } });
});

it("takes the units of zigbee2mqtt's list of 1,000 devices, and the hub's outage reaches the last", async () => {
  await add('z', '--kind zigbee2mqtt');
  const exposes = ['pressure', ...'abcdefghijk'].map((property) => ({
    type: 'numeric',
    property,
    unit: 'kPa',
    description: 'x'.repeat(600),
  }));
  const names = Array.from({ length: 1_000 }, (_, at) => `sensor-${at}`);
  await publish(
    'z',
    ['zigbee2mqtt/bridge/devices', names.map((name) => ({ friendly_name: name, definition: { exposes } }))],
    ...names.map((name): [string, unknown] => [`zigbee2mqtt/${name}`, { pressure: 99.5 }]),
    ['zigbee2mqtt/bridge/state', { state: 'offline' }],
  );
  await becomes('z.sensor-999', { availability: 'offline', metrics: { pressure: 995 } });
});
