import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectToBroker } from '../../cli/clients/mqtt.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { deviceId, PAYLOAD_LIMITS } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import type { DeviceList } from '../../dashboards/console/model/types.ts';
import { TestSite } from '../support/in-process/index.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';
import { assertShardsBalanced } from '../support/mesh-faults.ts';
import { ExpectedCounts, settled } from './delivery.ts';

interface Case {
  id: string;
  topic: string;
  payload: string;
  values: number[];
  stamped: boolean;
}
type Message = readonly [topic: string, payload: string | object];
type Row = Record<string, unknown>;

const CASES: Case[] = JSON.parse(readFileSync(new URL('payloads.json', import.meta.url), 'utf8'));
const ROOMS = ['a', 'b', 'c', 'd', 'e', 'f'];
const expected = new ExpectedCounts();
let site: TestSite;
let mesh: TestMesh;

const state = (device: string): string => `mesh/v1/home/${device}/state`;
const cli = async (...args: string[]): Promise<string> => (await lattice(...args, '--data', mesh.dataDir)).stdout;
const json = async (...args: string[]) => JSON.parse(await cli(...args, '--json'));

beforeAll(async () => {
  site = await TestSite.start();
  mesh = site.node;
  // Use two gateways, since a decoded device and its topic may hash to shards with different owners.
  const second = await site.addNode('--roles', 'gateway');
  await settled(() => assertShardsBalanced(second));
});

afterAll(() => site?.destroy());

it('stores every sample payload with default settings', async () => {
  const s = Math.floor(Date.now() / 1_000) - 60;
  const ISO = new Date(s * 1_000).toISOString().replace('.000', '');
  const times: Row = { S: s, MS: `${s}000`, US: `${s}000000`, NS: `${s}000000000`, ISO };
  await publish(CASES.map(({ topic, payload }) => [topic, payload.replace(/{{(\w+)}}/g, (_, key) => `${times[key]}`)]));
  expected.add({ stored: CASES.length });
  await expected.expectStatus(mesh);
  const rows = await rowsOf('/./');
  for (const { id, values, stamped } of CASES) {
    const found = rows.filter((row) => values.every((value) => Object.values(row).includes(value)));
    expect(found, id).toMatchObject([stamped ? { time: s * 1_000, tq: 'est' } : { tq: 'none' }]);
    if (!stamped) expect(found[0]?.['time'], id).toBeGreaterThan((s + 30) * 1_000);
  }
});

it('shows decoded devices and free-form names in the console, the CLI and fleet queries', async () => {
  const id = deviceId('Küche');
  await settled(async () => expect(await consoleJson('mesh')).toMatchObject({ overview: { listeningTo: 'broker-1' } }));
  await publish([
    ['zigbee2mqtt/Küche', { '温度 (a=b,c)': 4.25 }],
    ['zigbee2mqtt/Küche/availability', 'offline'],
    ['zigbee2mqtt/Küche/set', { state: 'ON' }],
  ]);
  expected.add({ stored: 1 });
  await expected.expectStatus(mesh);
  const values = { '温度 (a=b,c)': 4.25 };
  await settled(async () => {
    const { rows } = (await consoleJson('devices')) as DeviceList;
    expect(rows.find((row) => row.id === id)).toMatchObject({ name: 'Küche', state: 'offline', values });
    expect(await json('device', 'show', 'Küche')).toMatchObject({
      device: id,
      availability: 'offline',
      metrics: values,
    });
    expect(await cli('query', 'max("温度 (a=b,c)")')).toContain('4.25');
  });
  const query = new URLSearchParams({ device: id, metric: '温度 (a=b,c)' });
  expect(await consoleJson(`history?${query}`)).toMatchObject({ points: [[expect.any(Number), 4.25]] });
});

it("keeps an account's decoded devices apart from other devices, and out of Home Assistant's discovery", async () => {
  const { username, password } = await json('device', 'add', 'hub', '--publish', 'zigbee2mqtt/#');
  await publish(
    ['own-plain', ...ROOMS].map((name) => [`zigbee2mqtt/${name}`, { hops: 11 }]),
    { username, password },
  );
  expect((await lattice('device', 'add', 'hub.z', '--data', mesh.dataDir)).stderr).toContain('could write as');
  await publish([[state('native'), { v: 1 }]]);
  expected.add({ stored: ROOMS.length + 2 });
  await expected.expectStatus(mesh);
  expect(await rowsOf('/own-plain$/')).toMatchObject([
    { device: 'own-plain', hops: null },
    { device: 'hub.own-plain', hops: 11 },
  ]);
  await settled(async () => expect(await cli('query', 'sum(hops)')).toMatch(/\b77\b/));
  const client = await connectToBroker(mesh.endpoints, mesh.broker(0));
  const topics: string[] = [];
  client.on('message', (topic) => topics.push(topic));
  await client.subscribeAsync('homeassistant/#');
  await settled(async () => expect(topics.join()).toContain('native'));
  await client.endAsync();
  expect(topics.join()).not.toMatch(/hub|tasmota/);
  await publish(ROOMS.map((name) => [`mesh/v1/home/hub.${name}/removed`, {}]));
  await settled(async () => expect(await cli('device', 'list')).not.toMatch(/hub\.\w /));
});

it('counts an odd field, and stores values that share a name or a second', async () => {
  const timestamp = Math.floor(Date.now() / 1_000);
  await publish([
    [state('odd-1'), { mode_text: 1 }],
    ...[1, 2].map((v): Message => [state('odd-2'), { timestamp, mode: 'eco', temperature: 'warm', v }]),
    [state('odd-3'), [0, 1].map((age) => ({ ts: timestamp - age, age }))],
  ]);
  expected.add({ stored: 5 });
  await expected.expectStatus(mesh);
  expect(await rowsOf('/odd-2/')).toMatchObject(Array(2).fill({ mode_text: 'eco', timestamp }));
  await settled(async () =>
    expect(await cli('device', 'show', 'odd-2')).toMatch(/^temperature +2 .* is not a number$/m),
  );
  await settled(async () => expect((await json('device', 'show', 'odd-3')).metrics).toEqual({ age: 0 }));
});

it('limits devices with ever-new names across a restart, at no cost to other devices', async () => {
  const flood = (round: number): Message[] =>
    Array.from({ length: 9 }, (_, device) => {
      const names = Array.from({ length: 200 }, (_, at) => [`m${device}_${round}_${at}`, 1]);
      return [state(`flood-${device}`), { v: round, ...Object.fromEntries(names) }];
    });
  await publish(flood(0));
  expected.add({ stored: 9 });
  await expected.expectStatus(mesh);
  for (const node of site.nodes.toReversed()) await node.interrupt();
  await Promise.all(site.nodes.map((node) => node.up()));
  await publish(flood(1));
  expected.add({ stored: 9 });
  await expected.expectStatus(mesh, 1);
  await publish([[state('modest'), { rainfall: 3.75 }]]);
  await settled(async () => expect(await cli('query', 'max(rainfall)')).toContain('3.75'));
  expected.add({ stored: 1 });
  expect(await cli('status')).toMatch(/limit of metric names.*FIELDS_DROPPED/s);
  await cli('gap', 'ack', '--all');
  await expected.expectStatus(mesh);
  const [fields] = await queryStore(mesh.endpoints, 'SHOW FIELD KEYS FROM "reading"');
  expect(fields?.values.filter(([name]) => `${name}`.startsWith('m0_')).length).toBeLessThan(PAYLOAD_LIMITS.fieldsMax);
  await settled(async () => expect(await cli('device', 'show', 'flood-0')).toMatch(/^m0_1_\d+ +1 .* limit /m));
});

async function publish(messages: readonly Message[], login: object = {}): Promise<void> {
  const client = await settled(() => connectToBroker({ ...mesh.endpoints, ...login }, mesh.broker(0)));
  for (const [topic, payload] of messages) {
    await client.publishAsync(topic, typeof payload === 'string' ? payload : JSON.stringify(payload), { qos: 1 });
  }
  await client.endAsync();
}

async function rowsOf(devices: string): Promise<Row[]> {
  const series = await queryStore(mesh.endpoints, `SELECT * FROM "reading" WHERE "device" =~ ${devices}`);
  return series.flatMap(({ columns, values }) =>
    values.map((row) => Object.fromEntries(columns.map((name, at) => [name, row[at]]))),
  );
}

async function consoleJson(path: string): Promise<unknown> {
  const { username, password, console: url } = mesh.endpoints;
  const headers = { authorization: basicAuthHeader(username, password) };
  return (await fetch(new URL(`/api/${path}`, url), { headers })).json();
}
