import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { CallLog } from '../../../core/device/calls/call-log.ts';
import { LogRing } from '../../../firmware-shim/commands/index.ts';
import { type Shim, shimConfigSchema, startShim } from '../../../firmware-shim/index.ts';
import { eventually } from '../../support/eventually.ts';
import { PlainBroker } from '../../support/plain-broker.ts';
import { FakeSysfs } from '../fake-sysfs.ts';

let folder: string;
let sysfs: FakeSysfs;
let broker: PlainBroker;
let shim: Shim;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-calls-'));
  sysfs = await FakeSysfs.create();
  broker = await new PlainBroker().start();
  shim = await start();
});
afterEach(async () => {
  await shim.stop();
  await broker.kill();
  await sysfs.remove();
  await rm(folder, { recursive: true });
});

function start(): Promise<Shim> {
  const ring = new LogRing();
  const config = shimConfigSchema.parse({
    device: 'pi',
    brokers: [broker.url],
    dataDir: join(folder, 'data'),
    sysfsRoot: sysfs.root,
    intervalMs: 60_000,
    time: { mode: 'system' },
    rebootCommand: ['sh', '-c', `echo again >>${folder}/reboots`],
  });
  return startShim(config, { log: pino({ level: 'info' }, ring), recentLog: (linesMax) => ring.last(linesMax) });
}

/** Repeats a call until a new reply arrives, as real callers do. */
async function call(id: string, method: string, params = {}): Promise<unknown> {
  const replies = () =>
    broker.received.filter(({ kind }) => kind === 'reply').map(({ payload }) => JSON.parse(payload));
  const before = replies().length;
  return eventually(async () => {
    await broker.say('mesh/v1/home/pi/cmd', JSON.stringify({ id, method, params }));
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(replies().length).toBeGreaterThan(before);
    const { id: answered, ...answer } = replies().at(-1);
    expect(answered).toBe(id);
    return answer;
  });
}

it('runs a repeated call only once, also after a restart', async () => {
  expect(await call('a', 'reboot')).toEqual({ result: 'rebooting' });
  await eventually(async () => expect(await readFile(join(folder, 'reboots'), 'utf8')).toBe('again\n'));
  await shim.stop();
  shim = await start();
  expect(await call('a', 'reboot')).toEqual({ result: 'rebooting' });
  expect(await readFile(join(folder, 'reboots'), 'utf8')).toBe('again\n');
});

it('reads its sensors when asked, and publishes what it read', async () => {
  await eventually(() => expect(broker.readings().size).toBe(1));
  await sysfs.write('sys/bus/iio/devices/iio:device0/in_temp_input', '30000');
  expect(await call('b', 'read')).toMatchObject({ result: { temperature: 30 } });
  await eventually(() => expect([...broker.readings().values()].some((one) => [...one][0]?.includes('30'))).toBe(true));
  expect(await call('c', 'logs', { lines: 5 })).toMatchObject({ result: [expect.stringContaining('connected')] });
});

it('remembers started calls after a crash, and evicts the oldest', async () => {
  const directory = join(folder, 'calls');
  const first = await CallLog.open(directory, systemClock);
  await first.noteBegun('begun');
  await first.noteBegun('done');
  await first.noteAnswer({ id: 'done', result: 1 });
  await first.close();
  const second = await CallLog.open(directory, systemClock);
  expect(await second.find('begun')).toBe('begun');
  expect(await second.find('done')).toEqual({ id: 'done', result: 1 });
  expect(await second.find('never')).toBeUndefined();
  const long = 'x'.repeat(100_000);
  for (let id = 0; id < 12; id++) await second.noteAnswer({ id: `${id}`, result: long });
  expect(await second.find('done')).toBeUndefined();
  expect(await second.find('11')).toEqual({ id: '11', result: long });
  await second.close();
});
