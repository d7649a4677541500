import protobuf from 'protobufjs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect } from './served-node.ts';

const SPARKPLUG = protobuf
  .parse(`syntax = "proto2";
    message Payload { repeated Metric metrics = 2; }
    message Value { optional uint32 type = 1; optional uint32 int = 3; }
    message Properties { repeated string keys = 1; repeated Value values = 2; }
    message Metric { optional string name = 1; optional Properties properties = 9; optional double double = 13; }`)
  .root.lookupType('Payload');

let site: TestSite;
let phone: WebhookReceiver;
let client: Awaited<ReturnType<typeof connect>>;

beforeAll(async () => {
  [site, phone] = [await TestSite.start(), await WebhookReceiver.start()];
  client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  await site.node.cli(`alert add warm --webhook ${phone.url} --for 0s --when`, 'temperature > 8');
  await site.node.cli(`alert add hot --device boiler --webhook ${phone.url} --for 0s --when`, 'flow_temp > 84');
});
afterAll(async () => {
  await Promise.all([client.endAsync(true), phone.stop()]);
  await site.destroy();
});

async function send(topic: string, ...payloads: (object | Uint8Array)[]): Promise<void> {
  for (const payload of payloads) {
    client.publish(topic, payload instanceof Uint8Array ? Buffer.from(payload) : JSON.stringify(payload), { qos: 1 });
    await site.clock.advance(2_000);
  }
}
const state = (device: string): string => `mesh/v1/home/${device}/state`;
const firing = async (device: string): Promise<string[]> =>
  (await site.node.json('alert list')).active
    .filter((alert) => alert.device === device && alert.state === 'firing' && !alert.isMissing)
    .map(({ rule }) => rule);
const metric = async (device: string, name: string) =>
  (await site.node.json(`metric list ${device}`)).find((view) => view.metric === name);
const stored = async (device: string, field: string): Promise<number[]> => {
  const query = `SELECT "${field}" FROM reading WHERE device = '${device}'`;
  return (await queryStore(site.node.endpoints, query))[0]?.values.map(([, value]) => value) ?? [];
};

it("keeps a probe's error values as raw, out of alarms and history", async () => {
  await send(state('fridge'), ...[4, 85, 85, 3276.7, -127, 327.67].map((temperature) => ({ temperature })));
  await eventually(async () =>
    expect(await metric('fridge', 'temperature')).toMatchObject({ value: null, raw: 327.67 }),
  );
  expect(await firing('fridge')).toEqual([]);
  await send(state('fridge'), { temperature: 5 });
  await eventually(async () => expect(await stored('fridge', 'temperature')).toEqual([4, 5]));
  expect(await stored('fridge', 'temperature~raw')).toEqual([85, 85, 3276.7, -127, 327.67]);

  await site.node.cli('metric set fridge temperature --verbatim');
  await send(state('fridge'), { temperature: 85 });
  await eventually(async () => expect(await stored('fridge', 'temperature')).toEqual([4, 5, 85]));
});

it('stores a boiler that passes through 85 °C, and raises its alarm', async () => {
  await send(state('boiler'), ...[60, 75, 85, 85].map((flow_temp) => ({ flow_temp, power: 3276.7, accel_x: -127 })));
  await eventually(async () => expect(await firing('boiler')).toEqual(['hot']));
  await eventually(async () => expect(await stored('boiler', 'flow_temp')).toEqual([60, 75, 85, 85]));
  expect([await stored('boiler', 'power'), await stored('boiler', 'accel_x')].flat()).toHaveLength(8);
});

it('raises the alarm of a fire, even if the sensor saturates at once', async () => {
  await site.node.cli(`alert add fire --device attic* --webhook ${phone.url} --for 0s --when`, 'temperature > 60');
  for (const [device, values] of Object.entries({ attic1: [5, 85, 110], attic2: [5, 125, 125] })) {
    await send(state(device), ...values.map((temperature) => ({ temperature, humidity: 85, power: 85 })));
    await eventually(async () => expect(await firing(device)).toContain('fire'));
  }
  await eventually(async () => expect(await stored('attic2', 'temperature')).toEqual([5, 125, 125]));
  expect([await stored('attic1', 'humidity'), await stored('attic1', 'power')].flat()).toEqual(Array(6).fill(85));
});

it.each<[object, object]>([
  [
    { TempC_DS: 327.67, energy: 327.67 },
    { 'TempC_DS~raw': 327.67, energy: 327.67, unavailable: 'TempC_DS' },
  ],
  [
    { temperature: 85, humidity: 85 },
    { 'temperature~raw': 85, humidity: 85, unavailable: 'temperature' },
  ],
  [
    { temperature: 3, valid: false },
    { 'temperature~raw': 3, unavailable: 'temperature' },
  ],
  [{ temperature: 3, latitude: 0, valid: false }, { temperature: 3 }],
  [{ temperature: 3, ph: 5, quality: 'bad' }, { temperature: 3 }],
])('decodes %j as the gateway stores it', async (payload, fields) => {
  const { devices } = await site.node.json('decode', state('new'), JSON.stringify(payload));
  expect(devices[0].fields).toMatchObject(fields);
});

it('does not end an alarm on a Sparkplug value of bad or stale quality', async () => {
  const payload = (double: number, int: number): Uint8Array => {
    const properties = { keys: ['Quality'], values: [{ type: 3, int }] };
    return SPARKPLUG.encode({ metrics: [{ name: 'temperature', double, properties }] }).finish();
  };
  await send('spBv1.0/plant/NBIRTH/plc', payload(12, 192));
  await send('spBv1.0/plant/NDATA/plc', payload(12, 192));
  await eventually(async () => expect(await firing('plant.plc')).toEqual(['warm']));
  await send('spBv1.0/plant/NDATA/plc', payload(0, 0), payload(0, 500), payload(0, 0x8000_0204));
  await eventually(async () => expect((await metric('plant.plc', 'temperature')).value).toBe(null));
  expect(await firing('plant.plc')).toEqual(['warm']);
  expect(await stored('plant.plc', 'temperature')).toEqual([12, 12]);
});

it.each<[string, (isValid: boolean) => object]>([
  ['temperature', (valid) => ({ temperature: 3, battery: 90, valid })],
  ['temperature', (valid) => ({ temperature: { value: 3, unit: '°C', quality: valid ? 'GOOD' : 'BAD' } })],
  ['temperature', (valid) => ({ temperature: 3, battery: 90, quality: valid ? 'good' : 'bad' })],
  ['tmp.tC', (is_valid) => ({ tmp: { tC: 3, is_valid } })],
  ['level', (valid) => ({ level: 3, levelValid: Number(valid) })],
])('makes %s unavailable while its sender flags it: %#', async (name, payload) => {
  const device = `flagged-${Date.now()}`;
  await send(state(device), payload(true), payload(true), payload(false));
  await eventually(async () => expect(await metric(device, name)).toMatchObject({ value: null, raw: 3 }));
  expect((await metric(device, 'battery'))?.value ?? 90).toBe(90);
});

it('takes bad air for a measurement', async () => {
  await send(state('office'), { co2: { value: 2_000, quality: 'bad' } });
  await eventually(async () => expect((await metric('office', 'co2')).value).toBe(2_000));
});
