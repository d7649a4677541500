import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { readMirrored, writeMirrored } from '../../../../core/base/files/index.ts';
import { connect as connectDevice, defineDevice } from '../../../../library/index.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { type TestNode, TestSite } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';

let site: TestSite;
let node: TestNode;
beforeAll(async () => {
  site = await TestSite.start({
    at: '2031-05-05T06:01:00Z',
    settings: { broker: { limits: { packetBytesMax: 1_536 } } },
  });
  node = site.node;
});
afterAll(() => site.destroy());

const pass = (ms: number) => site.clock.advance(ms, { stepMs: 250 });
const status = async () => (await lattice('status', '--data', node.dataDir)).stdout;
const listed = async (name: string) =>
  (await node.json('automation list')).automations.find((each) => each.name === name);

async function client(options = {}, heard: string[] = []) {
  const opened = await connect(node, node.endpoints, { keepalive: 0, ...options }, (topic, payload) =>
    heard.push(`${topic} ${payload}`),
  );
  onTestFinished(() => opened.endAsync(true));
  return Object.assign(opened, { heard });
}

async function add(name: string, line: string, ...more: string[]) {
  const added = await node.json(`automation add ${name} ${line}`, ...more);
  onTestFinished(() => node.cli(`automation remove ${name}`).catch(() => {}));
  return added;
}

/** A plug that obeys, and the commands that it has received. */
async function plug(name: string, first: [topic: string, payload: string][]) {
  const link = await client();
  link.on('message', (topic, payload) => {
    if (topic.endsWith('/rpc'))
      link.publish(`${name}/status/switch:0`, `{"id":0,"output":${JSON.parse(payload).params.on}}`);
    else if (payload.length > 0) link.publish(`stat/${name}/POWER`, `${payload}` === 'OFF' ? 'OFF' : 'ON');
  });
  await link.subscribeAsync([`cmnd/${name}/#`, `${name}/rpc`]);
  for (const [topic, payload] of first) await link.publishAsync(topic, payload, { qos: 1 });
  await eventually(async () => expect((await node.json(`device show ${name}`)).metrics.relay).toBe(false));
  return link.heard;
}

const tasmota = (name: string, version?: string) =>
  plug(name, [
    ...(version ? [[`tele/${name}/INFO1`, JSON.stringify({ Info1: { Module: 'Plug', Version: version } })]] : []),
    [`stat/${name}/POWER`, 'OFF'],
  ]);

it("arms a plug's timer wherever it is certain, unless the owner declines", async () => {
  const [known, unknown] = [await tasmota('known', '14.2.0(tasmota)'), await tasmota('unknown')];
  const shelly = await plug('shelly', [['shelly/status/switch:0', '{"id":0,"output":false}']]);
  for (const name of ['known', 'unknown', 'shelly']) await node.cli(`device switch ${name} on --for 40s`);
  expect([known[0], unknown[0], shelly[0]]).toEqual([
    'cmnd/known/TimedPower1 40000',
    'cmnd/unknown/POWER ON',
    expect.stringContaining('"toggle_after":40'),
  ]);
  await node.cli('device switch known on --for 40s --device-timer off');
  expect(known.slice(-2)).toEqual(['cmnd/known/TimedPower1 ', 'cmnd/known/POWER ON']);
  for (const name of ['known', 'unknown', 'shelly']) await node.cli(`device switch ${name} off`);

  const rule = '--between 00:00-24:00 --switch known --replace';
  for (const [options, command] of [
    ['--max-run 60s', 'TimedPower1 60000'],
    ['--label Heater', 'TimedPower1 300000'],
    ['--device-timer off', 'POWER ON'],
  ]) {
    await add('heater', `${rule} ${options}`);
    await eventually(() => expect(known.at(-1)).toBe(`cmnd/known/${command}`));
  }
});

it('keeps a lockout through an edit, and ends a manual on at the maximum run time', async () => {
  const commands = await tasmota('pump');
  const rule = '--between 00:00-24:00 --switch pump --max-run 2s --replace';
  await add('pump', rule);
  await pass(3_000);
  expect(await add('pump', `${rule} --label Well`)).toMatchObject({ state: 'off', reasonFact: { kind: 'maxRun' } });
  expect((await node.json('device switch pump on --for 1h')).overrideUntilMs - Date.now()).toBeLessThan(2_100);
  await pass(3_000);
  expect(commands.at(-1)).toBe('cmnd/pump/POWER OFF');
  expect(await node.json('automation resume pump')).toMatchObject({ state: 'on' });
});

it("ends a program's lease when the site's commands no longer arrive, and ignores a retained on", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-lease-'));
  const states: boolean[] = [];
  const start = () => ({ read: () => ({ level: 1 }), switches: { pump: (isOn) => states.push(isOn) } });
  const operator = await client();
  const late = { id: 'late', method: 'gpio', params: { output: 'pump', value: 1 } };
  await operator.publishAsync('mesh/v1/home/well/cmd', JSON.stringify(late), { qos: 1, retain: true });
  const login = { ...(await node.json('device add well')), dataDir };
  const device = await connectDevice(defineDevice({ metrics: { level: {} }, start }), login);
  onTestFinished(() => device.close({ timeoutMs: 0 }).finally(() => rmSync(dataDir, { recursive: true })));
  await node.cli('device call well ping');
  expect(states).toEqual([false]);
  await eventually(() => add('well', '--between 00:00-24:00 --switch well --device-timer 10s'));
  await pass(12_000);
  expect(states.lastIndexOf(false)).toBe(0);
  await node.cli('automation remove well');
  await add('dose', '--between 00:00-24:00 --on-enter', 'call well gpio {"output":"pump","value":1,"pulseMs":8000}');
  await pass(7_000);
  expect([states.at(-1), (await listed('dose')).problem]).toEqual([true, undefined]);
  await pass(3_000);
  await node.cli('automation remove dose');
  await operator.publishAsync('mesh/v1/home/gauge/state', '{"level":1}', { qos: 1 });
  await add('well', '--device gauge --switch well --max-run 30s --when', 'level > 0');
  await eventually(() => expect(states.at(-1)).toBe(true));
  await node.cli('device remove well --yes');
  await pass(25_000);
  expect(states.at(-1)).toBe(true);
  await pass(6_000);
  expect(states.at(-1)).toBe(false);
});

it.each([
  ['persistent', false],
  ['clean', true],
])("sends the present state's action to a vent with a %s session when it is back", async (name, clean) => {
  const [sensor, heard] = [await client(), []];
  const open = async () => {
    const vent = await client({ clientId: name, clean }, heard);
    await vent.subscribeAsync(`${name}/set`, { qos: 1 });
    return vent;
  };
  const measure = async (co2: number, state: string) => {
    await sensor.publishAsync(`mesh/v1/home/${name}-air/state`, JSON.stringify({ co2 }), { qos: 1 });
    await eventually(async () => expect((await listed(name)).state).toBe(state));
  };
  const vent = await open();
  const actions = ['--on-enter', `publish ${name}/set OPEN`, '--on-leave', `publish ${name}/set CLOSE`];
  await add(name, `--device ${name}-air --when`, 'co2 > 1200', ...actions);
  await measure(1_500, 'on');
  await eventually(() => expect(heard).toHaveLength(1));
  await vent.endAsync();
  for (const [co2, state] of [
    [500, 'off'],
    [1_500, 'on'],
    [500, 'off'],
  ])
    await measure(co2, state);
  await pass(10_000);
  expect(await status()).toContain(`no connected device subscribes to ${name}/set`);
  await open();
  await pass(5_000);
  expect(heard).toEqual([`${name}/set OPEN`, `${name}/set CLOSE`]);
  expect((await listed(name)).problem).toBeUndefined();
});

it('waits with a schedule after a power cut, until the time is confirmed', async () => {
  await add('water', '--between 00:00-24:00 --on-enter', 'shadow gauge {"isWatering":true}');
  await node.interrupt();
  const file = join(node.dataDir, globSync('**/automations.json', { cwd: node.dataDir })[0]);
  await writeMirrored(
    file,
    JSON.stringify({ ...JSON.parse(`${readMirrored(file)}`), boot: 'earlier', isStopped: false }),
  );
  await node.up();
  await eventually(async () =>
    expect(await listed('water')).toMatchObject({ state: 'off', reasonFact: { kind: 'noTime' } }),
  );
  expect((await listed('water')).problem).toContain('lattice time set --to wall');
  await eventually(() => node.cli('time set --to wall --yes'));
  await eventually(async () => expect((await listed('water')).state).toBe('on'));
});

it('reports a list of switches that the broker does not take [full]', async () => {
  for (let at = 0; at < 7; at++)
    await add(`valve-${at}`, `--between 03:00-03:01 --switch gauge:${`${at}`.padEnd(64, 'x')}`);
  await pass(20_000);
  expect(await status()).toContain('The switches could not be registered');
});
