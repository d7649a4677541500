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

it.each([
  ['metric add bad-* a --formula a+1', 'depends on its own result'],
  ['metric add bad-* time --formula 1', 'is not reserved'],
  ['metric set bad-* level --min 5 --max 1', 'is above the maximum'],
  ['metric set bad-* temperature --unit F', 'that cannot change'],
  ['metric remove bad-* level', 'No profile selects exactly bad-*'],
  ['metric set profile:bad level --offset 1', 'There is no profile named bad'],
  ['profile set bad --device bad-* --sensors bme999', 'unknown sensor'],
  ['profile set bad --device bad-* --shadow release=1', 'Lattice itself writes'],
  ['profile remove bad', 'There is no profile named bad'],
])('refuses %s', async (command, reason) => {
  expect(await refusal(command)).toContain(reason);
});
