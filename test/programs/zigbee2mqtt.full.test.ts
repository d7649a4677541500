import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { npmPeer } from './npm-peer.ts';
import type { RadioRequest } from './zigbee-radio.ts';

/* The tests are the steps of one site's life, and run in order. */

const [FREEZER, ROOM, SPARE, HEATER, LAMP] = [1, 2, 3, 4, 5];
const ieeeOf = (device: number): string => `0x00124b000000000${device}`;
const folder = mkdtempSync(join(tmpdir(), 'lattice-zigbee-'));
const configuration = join(folder, 'configuration.yaml');
const plugs = new Map<number, boolean>();
let node: TestNode;
let phone: WebhookReceiver;
let bridge: ChildProcess;

async function startBridge(): Promise<void> {
  const options = { env: { ...process.env, ZIGBEE2MQTT_DATA: folder }, execArgv: [] };
  bridge = fork(join(import.meta.dirname, 'zigbee-radio.ts'), [await npmPeer('zigbee2mqtt@2.14.1')], options);
  await new Promise((resolve, reject) => {
    bridge.on('exit', (code) => reject(new Error(`zigbee2mqtt exited with ${code}.`)));
    bridge.on('message', (sent) => (Array.isArray(sent) ? plugs.set(sent[0], sent[1]) : resolve(sent)));
  });
}

async function stopBridge(): Promise<void> {
  if (!bridge?.connected) return;
  bridge.disconnect();
  await once(bridge, 'exit');
}

const send = (request: RadioRequest): boolean => bridge.send(request);
const show = (name: string) => node.json(`device show zigbee.${name}`);
const shows = (name: string, part: object) => eventually(async () => expect(await show(name)).toMatchObject(part));
const heaterIs = (isOn: boolean) =>
  eventually(() => expect([plugs.get(HEATER), plugs.get(LAMP)]).toEqual([isOn, false]));
const phoneSays = (state: string) => eventually(() => expect(phone.states.at(-1)).toBe(state));

/** Repeats the report, since zigbee2mqtt drops those that it gets before it has reconnected. */
async function measure(device: number, name: string, temperature: number): Promise<void> {
  await eventually(async () => {
    send({ device, temperatureCel: temperature });
    expect(await show(name)).toMatchObject({ metrics: { temperature } });
  });
}

async function rename(device: number, to: string): Promise<void> {
  send({ request: 'bridge/request/device/rename', body: { from: ieeeOf(device), to } });
  await eventually(() =>
    expect(parse(readFileSync(configuration, 'utf8')).devices[ieeeOf(device)].friendly_name).toBe(to),
  );
}

beforeAll(async () => {
  [node, phone] = await Promise.all([TestNode.start(), WebhookReceiver.start()]);
  const printed = await node.cli('device add zigbee --kind zigbee2mqtt');
  const settings = parse(/^ *mqtt:\n(?: .*\n?)+/m.exec(printed)?.[0] ?? '');
  const names = Object.entries({ freezer: FREEZER, room: ROOM, heater: HEATER, lamp: LAMP });
  const devices = Object.fromEntries(names.map(([name, device]) => [ieeeOf(device), { friendly_name: name }]));
  const advanced = { ...settings.advanced, log_output: ['console'], log_level: 'error' };
  writeFileSync(
    configuration,
    stringify({ ...settings, version: 5, serial: { port: '/dev/null' }, advanced, devices }),
  );
  await startBridge();
});

afterAll(async () => {
  await stopBridge();
  await Promise.all([node?.destroy(), phone?.stop()]);
  rmSync(folder, { recursive: true });
});

it('alerts and switches with the printed settings', async () => {
  for (const device of [HEATER, LAMP]) send({ device, isOn: false });
  await measure(FREEZER, 'freezer', -20);
  await measure(ROOM, 'room', 20);
  await shows('heater', { metrics: { state: false } });
  await node.cli(`alert add thaw --device zigbee.freezer --webhook ${phone.url} --when`, 'temperature > -15');
  await node.cli(
    'automation add heat --device zigbee.room --switch zigbee.heater --min-on 0s --min-off 0s --when',
    'temperature < 10',
  );
  await measure(FREEZER, 'freezer', 4);
  await measure(ROOM, 'room', 5);
  await Promise.all([phoneSays('firing'), heaterIs(true)]);
});

it('follows renames', async () => {
  await rename(FREEZER, 'Cellar/Chest freezer');
  await rename(HEATER, 'radiator');
  await measure(FREEZER, 'freezer', -21);
  await measure(ROOM, 'room', 30);
  await Promise.all([phoneSays('resolved'), heaterIs(false)]);
  await shows('freezer', { availability: 'online', meta: { name: 'Cellar/Chest freezer' } });
  await expect(show('radiator')).rejects.toThrow('no device');
});

it('sends the safe state to a renamed plug, and follows names that were swapped while Lattice was off', async () => {
  await measure(ROOM, 'room', 5);
  await heaterIs(true);
  await node.interrupt();
  await heaterIs(false);
  await rename(HEATER, 'other');
  await rename(LAMP, 'radiator');
  await rename(HEATER, 'lamp');
  await rename(FREEZER, 'other');
  await rename(ROOM, 'Cellar/Chest freezer');
  await rename(FREEZER, 'room');
  await node.up();
  await measure(FREEZER, 'freezer', 5);
  await measure(ROOM, 'room', 6);
  await Promise.all([phoneSays('firing'), heaterIs(true)]);
});

it('follows such a swap with the settings of release 0.5.0, whose reports have no address', async () => {
  send({ request: 'bridge/request/options', body: { options: { mqtt: { include_device_information: false } } } });
  await node.interrupt();
  await rename(ROOM, 'other');
  await rename(FREEZER, 'Cellar/Chest freezer');
  await rename(ROOM, 'room');
  await node.up();
  await shows('room', { meta: { name: 'room' } });
  await measure(ROOM, 'room', 7);
  await measure(FREEZER, 'freezer', 12);
  await heaterIs(true);
});

it('follows a restart of zigbee2mqtt', async () => {
  await stopBridge();
  await shows('freezer', { availability: 'offline' });
  await startBridge();
  await measure(FREEZER, 'freezer', -22);
  await shows('freezer', { availability: 'online', meta: { name: 'Cellar/Chest freezer' } });
  await phoneSays('resolved');
});

it('keeps °C when the display is set to °F', async () => {
  send({ request: `${ieeeOf(FREEZER)}/set`, body: { temperature_units: 'fahrenheit' } });
  await eventually(async () => expect(JSON.stringify(await show('freezer'))).toContain('fahrenheit'));
  await measure(FREEZER, 'freezer', -23);
});

it("keeps a new sensor under a removed one's name apart, until they are merged", async () => {
  send({ request: 'bridge/request/device/remove', body: { id: ieeeOf(FREEZER), force: true } });
  await shows('freezer', { availability: 'offline' });
  await rename(SPARE, 'freezer');
  await measure(SPARE, ieeeOf(SPARE), -19);
  await shows('freezer', { metrics: { temperature: -23 } });
  await node.cli(`device merge zigbee.freezer zigbee.${ieeeOf(SPARE)} --keep old --yes`);
  await measure(SPARE, 'freezer', 7);
  await phoneSays('firing');
});
