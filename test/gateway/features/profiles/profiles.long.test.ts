import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MqttClient } from 'mqtt';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestSite } from '../../../support/in-process/index.ts';

let site: TestSite;
let client: MqttClient;
const received: [topic: string, message: { state: object; current?: { state: object } }][] = [];

beforeAll(async () => {
  site = await TestSite.start();
  client = await connect(site.node, site.node.endpoints, { protocolVersion: 5 });
  client.on('message', (topic, payload) => received.push([topic, JSON.parse(String(payload))]));
  await client.subscribeAsync('mesh/v1/home/+/shadow/update/delta');
});
afterAll(async () => {
  await client.endAsync(true);
  await site.destroy();
});

const json = (...args: string[]) => site.node.json(...args);
const refusal = (...args: string[]): Promise<string> =>
  json(...args).then(String, (error) => `${error.stderr} ${error.stdout} ${error}`);
const publish = (device: string, kind: string, payload: object) =>
  client.publishAsync(`mesh/v1/home/${device}/${kind}`, JSON.stringify(payload), { qos: 1 });

let count = 0;
/** Sends a reading, and resolves with the values that the gateway made of it. */
async function report(device: string, values: object, shownAs = device): Promise<Record<string, unknown>> {
  const mark = ++count;
  await publish(device, 'state', { ...values, mark });
  return eventually(async () => {
    const views: { metric: string; value: unknown }[] = await json(`metric list ${shownAs}`);
    const { mark: latest, ...others } = Object.fromEntries(views.map(({ metric, value }) => [metric, value]));
    expect(latest).toBe(mark);
    return others;
  });
}

it("gives a pattern's settings and formulas to a later device, from its first reading, and lets its own win", async () => {
  await json('metric set hive-* weight --scale 2 --max 100');
  expect(await json('metric add hive-* honey --formula weight/4')).toMatchObject({ name: 'hive', matches: 0 });
  expect(await report('hive-1', { weight: 10 })).toEqual({ weight: 20, honey: 5 });
  expect(await report('barn', { weight: 10 })).toEqual({ weight: 10 });

  await json('metric set hive-1 weight --scale 3');
  expect(await report('hive-1', { weight: 10 })).toEqual({ weight: 30, honey: 7.5 });
  expect((await json('device show hive-1')).origins).toEqual([
    { kind: 'metric', name: 'honey', option: 'formula', value: 'weight/4', profile: 'hive', overrides: [] },
    { kind: 'metric', name: 'weight', option: 'max', value: 100, profile: 'hive', overrides: [] },
    { kind: 'metric', name: 'weight', option: 'scale', value: 3, overrides: ['hive'] },
  ]);
  expect(await refusal('metric remove hive-1 honey')).toContain('comes from the profile hive');
  await json('metric clear hive-1 weight');
  expect(await report('hive-1', { weight: 10 })).toEqual({ weight: 20, honey: 5 });
  expect(await json('metric list hive-*')).toHaveLength(3);

  await json('profile remove hive');
  await site.clock.advance(5_000, { stepMs: 500 });
  expect(await report('hive-1', { weight: 10 })).toEqual({ weight: 10 });
});

it('follows attributes, orders overlapping profiles, and keeps a renamed device', async () => {
  await json('profile set freezers --where type=freezer');
  await json('metric set profile:freezers level --offset 1');
  await json('metric set box-* level --offset 2 --min -5');
  expect(await report('box-1', { level: 0 })).toEqual({ level: 2 });
  await json('device set box-1 --attribute type=freezer');
  await json('profile set freezers --priority 5');
  expect(await report('box-1', { level: 0 })).toEqual({ level: 1 });
  await json('device set box-1 --attribute type=fridge');
  await eventually(async () => expect((await json('device show box-1')).profiles).toEqual(['box']));
  expect(await report('box-1', { level: 0 })).toEqual({ level: 2 });

  await json('device rename box-1 crate');
  expect(await report('box-1', { level: 0 }, 'crate')).toEqual({ level: 2 });
  await eventually(async () => expect((await json('profile show box')).devices).toEqual(['box-*', 'crate']));
  expect((await json('device show crate')).origins.map(({ profile }: { profile?: string }) => profile)).toEqual([
    'box',
    'box',
  ]);
});

it("sends a profile's shadow settings, and withdraws them", async () => {
  await report('fan-1', { rpm: 1 });
  await json('profile set fans --device fan-* --shadow speed=2 --shadow limits={"low":1,"high":9}');
  const desired = { speed: 2, limits: { low: 1, high: 9 } };
  const delta = ['mesh/v1/home/fan-1/shadow/update/delta', expect.objectContaining({ state: desired })];
  await eventually(() => expect(received).toContainEqual(delta));
  expect((await json('shadow get fan-2')).state).toEqual({ desired, delta: desired });

  await publish('fan-1', 'shadow/update', { state: { reported: desired } });
  await json('shadow set fan-2 limits {"high":5}');
  expect((await json('shadow get fan-2')).state.desired).toEqual({ speed: 2, limits: { low: 1, high: 5 } });

  await json('profile remove fans');
  expect((await json('shadow get fan-2')).state.desired).toEqual({ limits: { high: 5 } });
  await eventually(async () => {
    const { state, inherited } = await json('shadow get fan-1');
    expect([state, inherited]).toEqual([{ reported: desired }, []]);
  });
});

it("lets a rule use the unit of a profile's metric before any device has reported", async () => {
  await json('metric set silo-* fill --unit kg');
  await site.node.cli('alert add full --device silo-* --when', 'fill > 2000 g');
  expect(JSON.stringify(await json('alert list'))).toContain('"when":"fill > 2"');
});

it('replaces an earlier calibration by the conversion from the unit that the devices send', async () => {
  await json('metric set oven-* temperature --scale 1.02 --offset 1');
  await json('metric set oven-* temperature --sent-in °F');
  expect((await report('oven-1', { temperature: 50 }))['temperature']).toBeCloseTo(10);
});

it("adds a device's offset to a conversion from °F, whichever was set first", async () => {
  await json('metric set kiln-1 temperature --offset 0.5');
  await json('metric set kiln-* temperature --sent-in °F');
  await json('metric set kiln-2 temperature --offset -1');
  await json('metric set stove temperature --sent-in °F');
  await json('metric set stove temperature --offset 2');
  for (const [device, expected] of Object.entries({ 'kiln-1': 10.5, 'kiln-2': 9, 'kiln-3': 10, stove: 12 }))
    expect((await report(device, { temperature: 50 }))['temperature']).toBeCloseTo(expected);
});

it('is applied from a site file, whose export then differs in nothing', async () => {
  const file = join(site.node.dataDir, 'cold.yaml');
  const metrics = '{ temperature: { max: 50 °F }, dew: { formula: "dew_point(temperature, humidity)" } }';
  writeFileSync(file, `profiles:\n  - { name: cold, devices: [cold-*], metrics: ${metrics} }\n`);
  await site.node.cli(`apply ${file}`);
  expect((await json('profile show cold')).metrics).toMatchObject({ temperature: { max: 10 }, dew: { unit: '°C' } });
  await site.node.cli(`apply ${file} --dry-run`);
  writeFileSync(file, await site.node.cli('site export'));
  await site.node.cli(`apply ${file} --dry-run`);
});

it('reads another device, once the brokers know to hide that from a user who may not see it', async () => {
  await json('user add keeper --role reader --device shed-*');
  await json('metric add shed-* gain --formula level+level@yard');
  await report('yard', { level: 5 });
  expect(await report('shed-1', { level: 7 })).toEqual({ level: 7, gain: 12 });
  expect(JSON.stringify(await json('data delete --device shed-1 --metric level --dry-run'))).toContain('gain');
});

it.each([
  ['metric add bad-* a --formula a+1', 'depends on its own result'],
  ['metric add bad-* time --formula 1', 'is not reserved'],
  ['metric set bad-* level --min 5 --max 1', 'is above the maximum'],
  ['metric set bad-* temperature --unit F', 'that cannot change'],
  ['metric remove bad-* level', 'No profile selects exactly bad-*'],
  ['metric set profile:bad level --offset 1', 'There is no profile named bad'],
  ['metric list profile:bad', 'lattice profile show bad'],
  ['profile set bad --device bad-* --sensors bme999', 'unknown sensor'],
  ['profile set bad --device bad-* --shadow release=1', 'Lattice itself writes'],
  ['profile remove bad', 'There is no profile named bad'],
])('refuses %s', async (command, reason) => {
  expect(await refusal(command)).toContain(reason);
});
