import { setTimeout } from 'node:timers/promises';
import type { MqttClient } from 'mqtt';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { fullStatus } from '../../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { eventually } from '../../support/eventually.ts';
import { TestSite } from '../../support/in-process/index.ts';
import { lattice, type TestMesh } from '../../support/mesh.ts';
import { testNameChanges } from './name-changes.ts';

let site: TestSite;
let node: TestMesh;
let client: MqttClient;

async function api(path: string, body?: object) {
  const { gateways, username, password } = node.endpoints;
  const headers = { authorization: basicAuthHeader(username, password), 'content-type': 'application/json' };
  const init = { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) };
  return JSON.parse(await (await fetch(gateways[0]!.http + path, init)).text());
}
/** Each attempt also skips ahead on the site's clock. */
const soon = <T>(read: () => Promise<T>) => expect.poll(() => site.clock.advance(100).then(read), { interval: 1 });
const got = (path: string) => soon(() => api(path));
const send = (topic: string, payload: object | string) =>
  client.publishAsync(`mesh/v1/home/${topic}`, typeof payload === 'string' ? payload : JSON.stringify(payload), {
    qos: 1,
  });
const storedUnder = async (measurement: string) =>
  (await queryStore(node.endpoints, `SELECT * FROM "${measurement}" GROUP BY device`)).map(
    ({ tags }) => tags?.['device'],
  );

beforeAll(async () => {
  site = await TestSite.start();
  node = site.node;
  client = await connectToBroker(node.endpoints, node.broker(0));
});

afterAll(async () => {
  await client?.endAsync(true);
  await site?.destroy();
});

it('takes alerts, gaps, rejections and statistics along in a rename', async () => {
  const reading = (seq: number) => send('tank/state', { level: 99, boot: 'b', seq, ts: Date.now() });
  await api('/alerts/rules', { name: 'full', when: 'level > 90', device: 'tank' });
  for (const seq of [1, 4]) await reading(seq);
  await send('tank/gap', { boot: 'b', fromSeq: 2, toSeq: 2, cause: 'FULL' });
  await send('tank/state', '{');
  const events = () => Promise.all(['alert', 'gap'].map(storedUnder));
  await soon(events).toEqual([['tank'], ['tank']]);
  await api('/devices/home/tank/rename', { to: 'well' });
  await soon(events).toEqual([['well'], ['well']]);
  await got('/alerts').toMatchObject({ active: [{ device: 'well', state: 'firing' }] });
  await send('tank/state', '{');
  for (const seq of [3, 5, 8]) await reading(seq);
  await got('/status').toMatchObject({ account: { missing: 2, stored: 5 } });
  await send('tank/gap', { boot: 'b', fromSeq: 6, toSeq: 7, cause: 'FULL' });
  await got('/status').toMatchObject({
    account: { missing: 0, dropped: 3 },
    delivery: { devices: [{ device: 'well', count: 2 }] },
  });
  expect(await api('/alerts/history?device=well')).toMatchObject([{ state: 'firing' }]);
  expect(await api('/devices/home/well/rejections')).toMatchObject({ rejections: [{ stage: 'decoder' }] });
  await got('/query?q=distinct(device) last 10m').toMatchObject({ rows: [{ value: 1, count: 5 }] });
  await api('/dead-letters/discard', { ids: 'all' });
  await soon(() => fullStatus(node.dataDir)).toMatchObject({ closed: true });
});

it('stops alerting and switching on a deleted spike', async () => {
  const commands: string[] = [];
  await client.on('message', (_, payload) => commands.push(String(payload))).subscribeAsync('cmnd/fan/POWER');
  await client.publishAsync('stat/fan/POWER', 'OFF', { qos: 1 });
  await send('shed/state', { temperature: 20 });
  await got('/devices/home/fan').toHaveProperty('address');
  const rule = { name: 'hot', when: 'temperature > 30' };
  await api('/alerts/rules', rule);
  expect(await api('/automations', { ...rule, devices: ['shed'], switch: 'fan' })).toHaveProperty('name');
  await send('shed/state', { temperature: 90 });
  const states = async () => [(await api('/alerts/history?rule=hot'))[0]?.state, commands.at(-1)];
  await soon(states).toEqual(['firing', 'ON']);
  await client.publishAsync('stat/fan/POWER', 'ON', { qos: 1 });
  await soon(() => api('/data/delete', { metric: ['temperature'], above: 80 })).toHaveProperty('id');
  await soon(states).toEqual(['resolved', 'OFF']);
});

it("keeps a renamed device and a hub's devices apart, whichever comes first", async () => {
  await client.publishAsync('stat/lamp/POWER', 'OFF', { qos: 1 });
  await got('/devices/home/lamp').toHaveProperty('address');
  const { address, metrics } = await api('/devices/home/lamp');
  await api('/devices/home/lamp/rename', { to: 'barn.lamp' });
  const { url, username, password } = await api('/devices/home/barn', { kind: 'zigbee2mqtt' });
  const hub = await connectAsync(url, { username, password });
  onTestFinished(() => hub.endAsync(true));
  for (const power of [1, 2, 3])
    await hub.publishAsync('zigbee2mqtt/lamp', JSON.stringify({ state: 'ON', power }), { qos: 1 });
  await got('/devices/home/barn.lamp-namesake').toMatchObject({ metrics: { power: 3 } });
  expect(await api('/devices/home/barn.lamp')).toEqual(expect.objectContaining({ address, metrics }));
  expect(await api('/devices/home/barn.lamp/rename', { to: 'barn.light' })).toMatchObject({ code: 'USAGE' });
  expect(await api('/devices/home/barn.lamp-namesake/rename', { to: 'barn.light' })).toHaveProperty('id');
  await hub.publishAsync('zigbee2mqtt/lamp', '{"power":4}', { qos: 1 });
  await got('/devices/home/barn.light').toMatchObject({ metrics: { power: 4 } });
});

it('lists no replaced sensor that has only a login or a last will', async () => {
  await api('/devices/home/old', {});
  for (const name of ['old', 'new']) await send(`${name}/state`, { humidity: 50 });
  await got('/devices/home/new').toHaveProperty('metrics');
  await api('/devices/home/old/merge', { to: 'new', keep: 'old', interleave: true });
  await eventually(async () => expect(await node.cli('audit list')).toMatch(/device\.remove.*"old"/));
  await eventually(async () => expect(await node.cli('data edits')).not.toContain('running'));
  await send('old/availability', 'offline');
  await got('/devices/home/old-replaced').toHaveProperty('availability');
  const { stdout, stderr } = await lattice('device', 'list', '--data', node.dataDir);
  expect(stdout + JSON.stringify(await api('/devices'))).not.toContain('replaced');
  expect(stderr).not.toContain('can still log in');
});

it('gives a replaced sensor and its successor each its own calibration during a merge', async () => {
  for (const name of ['pit', 'probe']) await send(`${name}/state`, { depth: 1 });
  await got('/devices/home/pit').toHaveProperty('metrics');
  await got('/devices/home/probe').toHaveProperty('metrics');
  await api('/devices/home/pit/metrics', { metric: 'depth', scale: 2 });
  let [sent, isMerged] = [2, false];
  const merging = api('/devices/home/pit/merge', { to: 'probe', keep: 'old', interleave: true }).finally(
    () => (isMerged = true),
  );
  const sending = [];
  for (; !isMerged; sent++) {
    sending.push(send('probe/state', { depth: 1 }), send('pit/state', { depth: -1 }));
    await setTimeout(3);
  }
  await Promise.all([merging, ...sending]);
  const stored = () =>
    queryStore(
      node.endpoints,
      "SELECT count(depth), min(depth), max(depth) FROM reading WHERE device = 'pit' AND depth > -2",
    );
  await soon(stored).toMatchObject([{ values: [[0, sent, 1, 1]] }]);
});

describe('after every kind of change of name [full]', () => testNameChanges(() => node));
