import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import sparkplug from '../core/inputs/sparkplug.json' with { type: 'json' };
import { TestNode } from '../support/in-process/index.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';
import { settled } from './delivery.ts';

let mesh: TestMesh;

beforeAll(async () => {
  mesh = await TestNode.prepare();
  mesh.configure({ inputs: { rules: [{ topic: 'plant/{device}/{metric}', format: 'value', scale: { flow: 0.1 } }] } });
  await mesh.up();
});
afterAll(() => mesh.destroy());

const command = (...args: string[]): ReturnType<typeof lattice> => lattice(...args, '--data', mesh.dataDir);

async function publish(
  messages: Record<string, string | Buffer>,
  { username, password } = mesh.endpoints,
): Promise<void> {
  const { host, port } = mesh.broker(0);
  const client = await connectAsync({ host, port, username, password, reconnectPeriod: 0 });
  for (const [topic, payload] of Object.entries(messages)) await client.publishAsync(topic, payload, { qos: 1 });
  await client.endAsync();
}

function expectStored(device: string, field: string, value: unknown): Promise<void> {
  const { store, username: u, password: p } = mesh.endpoints;
  const query = new URLSearchParams({
    u,
    p,
    db: store.db,
    q: `SELECT "${field}" FROM reading WHERE device='${device}'`,
  });
  return settled(async () => {
    const { results } = JSON.parse(await (await fetch(`${store.url}/query?${query}`)).text());
    expect(results[0].series?.[0].values).toContainEqual([expect.any(String), value]);
  });
}

test('stores by a rule, and neither stores nor rejects unrelated traffic', async () => {
  await publish({
    'zigbee2mqtt/bridge/logging': '{"a":1}',
    'cmnd/a/POWER': '1',
    'app/status': 'online',
    'app/events/rpc': '{"a',
    'plant/pump/flow': '35',
  });
  await expectStored('pump', 'flow', 3.5);
  await settled(async () =>
    expect(await mesh.json('status')).toMatchObject({ delivery: { counts: { received: 1, stored: 1 } } }),
  );
});

test('decode applies the same settings, and explains a message that stores nothing', async () => {
  expect(JSON.parse((await command('decode', 'plant/pump/flow', '-35', '--json')).stdout)).toMatchObject({
    outcome: 'accepted',
    devices: [{ device: 'pump', fields: { flow: -3.5, tq: 'none' } }],
  });
  expect(await command('decode', 'cmnd/a/POWER', '1')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('No decoder'),
  });
  expect(await command('decode', 'tele/a/SENSOR', '{"a":')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('READING_NOT_JSON'),
  });
});

test("a kind grants the firmware's topics", async () => {
  const plug = JSON.parse((await command('device', 'add', 'plug', '--kind', 'tasmota', '--json')).stdout);
  expect(plug.settings).toContain(`MqttPassword ${plug.password}; Topic plug`);
  await publish(
    {
      'tele/plug/LWT': 'Online',
      'cmnd/plug/POWER': '',
      'tasmota/discovery/AA/config': '{}',
      'tele/plug/SENSOR': '{"ENERGY":{"Power":61}}',
    },
    plug,
  );
  await expectStored('plug', 'power', 61);
  expect((await command('device', 'add', 'mesh', '--kind', 'esphome')).code).toBe(2);
});

test('stores the dialects of the simulator, which verifies their delivery', async () => {
  const file = join(mesh.dataDir, 'dialects.yaml');
  const dialects = ['tasmota', 'zigbee2mqtt'];
  const fleets = dialects.map((dialect) => ({
    kind: 'simulated',
    dialect,
    prefix: dialect,
    count: 1,
    intervalMs: 100,
  }));
  writeFileSync(file, JSON.stringify({ fleets }));
  const { stdout } = await command('sim', file, '--readings', '20', '--json');
  expect(JSON.parse(stdout)).toMatchObject({ sent: 20, received: { readings: 20, lost: 0, duplicated: 0 } });
  for (const dialect of dialects) await expectStored(`${dialect}-001`, 'temperature', expect.any(Number));
});

test('marks and removes simulated devices, but not a real one with such a name', async () => {
  const names = async (): Promise<[string, true?][]> =>
    JSON.parse((await command('device', 'list', '--json')).stdout)
      .filter(({ device }: { device: string }) => device.endsWith('-001'))
      .map(({ device, simulated }: { device: string; simulated?: true }) => (simulated ? [device, true] : [device]));
  await publish({ 'mesh/v1/home/sim-001/state': '{"temperature":4}' });
  await expectStored('sim-001', 'temperature', 4);
  const sim = ['sim', '--devices', '1', '--interval-ms', '50', '--readings', '2'];
  expect((await command(...sim)).stderr).toMatch(/uses sim-sim-N.*device remove --simulated/s);
  const simulated = ['sim-sim-001', 'tasmota-001', 'zigbee2mqtt-001'];
  await settled(async () => expect(await names()).toEqual([['sim-001'], ...simulated.map((name) => [name, true])]));
  expect((await command('device', 'remove', '--simulated')).code).toBe(4);
  await settled(async () => {
    const { stdout } = await command('device', 'remove', '--simulated', '--delete-history', '--yes', '--json');
    expect(JSON.parse(stdout).devices).toEqual(simulated);
  });
  await settled(async () => expect(await names()).toEqual([['sim-001']]));
  const { stdout } = await command('data', 'export', '--device', '*-001');
  expect(new Set(stdout.match(/[\w-]+-001/g))).toEqual(new Set(['sim-001']));
  expect((await command(...sim)).code).toBe(0);
});

test('streams decoded readings to a subscriber, as far as its ACL allows', async () => {
  const added = await command('user', 'add', 'states', '--subscribe', 'mesh/v1/home/+/state', '--json');
  const { host, port } = mesh.broker(0);
  const subscribers = await Promise.all(
    [mesh.endpoints, JSON.parse(added.stdout)].map(async ({ username, password }) => {
      const client = await connectAsync({ host, port, username, password, reconnectPeriod: 0 });
      onTestFinished(() => client.endAsync());
      const seen: unknown[] = [];
      client.on('message', (topic, payload) => seen.push([topic, JSON.parse(payload.toString()).temperature]));
      await client.subscribeAsync(['$readings/home/lamp', '$readings/home/shed'], { qos: 1 });
      return seen;
    }),
  );
  await publish({ 'zigbee2mqtt/lamp': '{"temperature":1}', 'mesh/v1/home/shed/state': '{"temperature":2}' });
  const [lamp, shed] = [
    ['$readings/home/lamp', 1],
    ['$readings/home/shed', 2],
  ];
  await settled(async () => expect(subscribers).toEqual([[lamp, shed], [shed]]));
});

test('remembers aliases and units across a restart', async () => {
  await publish({
    'homie/h/air/temperature/$unit': '°F',
    'spBv1.0/g/NBIRTH/n': Buffer.from(sparkplug.birth, 'base64'),
  });
  await expectStored('g.n', 'Offset', -5);
  await mesh.interrupt();
  await mesh.up();
  await publish({ 'homie/h/air/temperature': '50', 'spBv1.0/g/NDATA/n': Buffer.from(sparkplug.data, 'base64') });
  await expectStored('h', 'air.temperature', 10);
  await expectStored('g.n', 'Offset', -7);
});
