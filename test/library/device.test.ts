import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemClock } from '../../core/base/time/index.ts';
import { connect, subscribe } from '../../library/index.ts';
import type { Device, DeviceOptions, Settings } from '../../library/types.ts';
import { eventually } from '../support/eventually.ts';
import { MqttTimeServer } from '../support/mqtt-time-server.ts';
import { PlainBroker } from '../support/plain-broker.ts';

let folder: string;
let broker: PlainBroker;
const open: { close(): Promise<unknown> }[] = [];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-library-'));
  broker = await new PlainBroker().start();
});
afterEach(async () => {
  for (const each of open.splice(0)) await each.close();
  await broker.kill();
  rmSync(folder, { recursive: true });
});

async function start<S extends Settings>(options: DeviceOptions<S> = {}): Promise<Device<S>> {
  const login = { url: broker.url, username: 'pi', password: 'secret', topic: 'mesh/v1/home/pi/state' };
  const device = await connect({ ...login, dataDir: folder, time: 'system', ...options });
  open.push(device);
  return device;
}

const sent = (kind: string) =>
  broker.received.filter((each) => each.kind === kind).map((each) => JSON.parse(each.payload));

it('starts offline, says why, and sends the readings in its next run', async () => {
  await broker.kill();
  const first = await start();
  expect(await new Promise((resolve) => first.on('offline', resolve))).toMatchObject({ code: 'UNREACHABLE' });
  void first.record({ temperature: 20, humidity: Number.NaN, pressure: undefined });
  await expect(start()).rejects.toMatchObject({ code: 'DATA_LOCKED' });
  expect(await first.close()).toEqual({ recorded: 1, acknowledged: 0, buffered: 1, dropped: 0 });
  await expect(first.record({ temperature: 21 })).rejects.toMatchObject({ code: 'USAGE' });

  await broker.start();
  const second = await start();
  const time = new Date(Date.now() - 1_000);
  void second.record({ temperature: 22 }, time);
  expect(await second.close()).toEqual({ recorded: 1, acknowledged: 2, buffered: 0, dropped: 0 });
  expect(sent('state')).toMatchObject([
    { seq: 1, temperature: 20, humidity: null },
    { seq: 2, temperature: 22, ts: time.getTime() },
  ]);
  expect(sent('state')[0]).not.toHaveProperty('pressure');
});

it.each([3, -3])('stores `new Date()` at its true time with a clock that is %i hours ahead', async (hours) => {
  const errorMs = hours * 3_600_000;
  const offsetMs = Date.now() - errorMs - systemClock.monotonicMs();
  const server = await MqttTimeServer.start(broker.url, (ms) => ({
    ms: ms + offsetMs,
    uncertaintyMs: 0,
    kind: 'relative',
  }));
  open.push({ close: () => server.stop() });
  const device = await start({ time: 'mesh' });
  const time = new Date();
  await device.record({ a: 1 }, time);
  await eventually(() => expect(sent('state')).toHaveLength(1));
  await device.record({ a: 2 }, time);
  await eventually(() => expect(sent('state')).toHaveLength(2));
  for (const { ts } of sent('state')) expect(Math.abs(ts - (time.getTime() - errorMs))).toBeLessThan(5_000);
});

it('fails over to another broker', async () => {
  const other = await new PlainBroker().start();
  const device = await start({ url: `${broker.url}   ${other.url}` });
  const url = await new Promise((resolve) => device.on('online', resolve));
  if (url === broker.url) {
    await broker.kill();
    broker = other;
  } else await other.kill();
  await device.record({ temperature: 20 });
  await eventually(() => expect(sent('state')).toMatchObject([{ temperature: 20 }]));
});

it('refuses a reading that the site would refuse', async () => {
  const device = await start();
  const bad: unknown[] = [
    21.5,
    {},
    { 'pm2.5': null, a: 1 },
    { seq: 1, a: 1 },
    { a: 1n },
    { a: {} },
    { temperature: '21' },
  ];
  for (const values of bad)
    await expect(device.record(values as never)).rejects.toMatchObject({ code: 'READING_SCHEMA' });
  await expect(device.record({ a: 1 }, new Date('never'))).rejects.toMatchObject({ code: 'READING_SCHEMA' });
  await expect(device.record({ a: 1 }, Date.now() / 1_000)).rejects.toMatchObject({ code: 'READING_STAMP_PAST' });
  expect(device.counts().recorded).toBe(0);
});

it.each([
  [{ pasword: 'x' }, 'pasword'],
  [{ url: undefined }, 'url: is required'],
  [{ url: 'localhost:1883' }, 'mqtt://host:port'],
  [{ password: undefined }, 'password'],
  [{ topic: undefined }, 'topic: is required'],
  [{ topic: 'home/pi' }, 'topic'],
  [{ ca: 'ca.crt' }, 'PEM'],
  [{ methods: { water: 1 } }, 'methods.water'],
])('names the fault in %o', async (options, message) => {
  const error = { code: 'CONFIG_INVALID', message: expect.stringContaining(message) };
  await expect(start(options as never)).rejects.toMatchObject(error);
});

it('applies, refuses and keeps settings', async () => {
  const settings = { intervalMs: 5_000, mode: 'auto', limits: { min: 1, max: 2 } };
  const onSettings = ({ mode }: typeof settings, changed: string): void => {
    if (changed === 'mode' && mode === 'wild') throw new Error('No such mode.');
  };
  const device = await start({ settings, onSettings });
  await eventually(() => expect(broker.received.map(({ kind }) => kind)).toContain('shadow/get'));
  const state = { intervalMs: 'soon', mode: 'wild', limits: { max: 9 }, colour: 'red' };
  await broker.say('mesh/v1/home/pi/shadow/update/delta', JSON.stringify({ version: 1, state }));
  const applied = { ...settings, limits: { min: 1, max: 9 } };
  const refused = [{ setting: 'intervalMs' }, { setting: 'colour' }, { setting: 'mode', reason: 'No such mode.' }];
  await eventually(() =>
    expect(sent('shadow/update')).toMatchObject([{ state: { reported: { ...applied, refused } } }]),
  );
  await device.close();
  expect((await start({ settings: { ...settings, mode: 'off' } })).settings).toEqual({ ...applied, mode: 'off' });
});

it('runs a call once, also after a restart, and returns what a method throws', async () => {
  let runs = 0;
  const methods = { water: () => ++runs, fail: () => Promise.reject(new Error('The valve is stuck.')) };
  for (const [at, method] of ['water', 'water', 'fail'].entries()) {
    broker.received.length = 0;
    const device = await start({ methods });
    await eventually(() => expect(broker.received.map(({ kind }) => kind)).toContain('shadow/get'));
    await broker.say('mesh/v1/home/pi/cmd', JSON.stringify({ id: method, method }));
    const reply = at < 2 ? { result: 1 } : { code: 'DEVICE_CALL_FAILED', reason: 'The valve is stuck.' };
    await eventually(() => expect(sent('reply')).toMatchObject([reply]));
    await device.close();
  }
});

it('subscribes to chosen devices, and again after losing its broker', async () => {
  const readings = await subscribe({ url: broker.url, username: 'reader', password: 'secret', devices: ['pi'] });
  open.push(readings);
  const iterator = readings[Symbol.asyncIterator]();
  for (const ts of [1, 2]) {
    await eventually(() => expect(readings.isOnline).toBe(true));
    await broker.say('$readings/home/other', '{"ts":0,"a":0}');
    await broker.say('$readings/home/pi', JSON.stringify({ ts, tq: 'none', seq: 1, a: null, b: 2, _via: 'decoder' }));
    const value = { site: 'home', device: 'pi', time: new Date(ts), values: { a: null, b: 2 } };
    expect(await iterator.next()).toEqual({ done: false, value });
    if (ts === 2) break;
    const offline = new Promise((resolve) => readings.on('offline', resolve));
    await broker.kill();
    await offline;
    await broker.start();
  }
  const last = iterator.next();
  await readings.close();
  expect(await last).toMatchObject({ done: true });
});
