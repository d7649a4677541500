import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { openSerial } from '../../../core/base/serial/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { LogRing } from '../../../firmware-shim/commands/index.ts';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { type Shim, shimConfigSchema, startShim } from '../../../firmware-shim/index.ts';
import { openModbus } from '../../../firmware-shim/inputs/modbus.ts';
import { SensorNames } from '../../../firmware-shim/sensor-names.ts';
import { eventually } from '../../support/eventually.ts';
import { float32, MODBUS_PEERS, startModbusServer } from '../../support/modbus.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { PlainBroker } from '../../support/plain-broker.ts';
import { FakeSysfs } from '../fake-sysfs.ts';

let folder: string;
let sysfs: FakeSysfs;
let broker: PlainBroker;
let shim: Shim | undefined;
let ring: LogRing;
let socat: ChildProcessWithoutNullStreams | undefined;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-inputs-'));
  sysfs = await FakeSysfs.create();
  broker = await new PlainBroker().start();
  ring = new LogRing();
});
afterEach(async () => {
  await shim?.stop();
  await unplug();
  await broker.kill();
  await sysfs.remove();
  await rm(folder, { recursive: true });
});

async function start(inputs: object): Promise<void> {
  const config = { device: 'pi', brokers: [broker.url], dataDir: join(folder, 'data'), sysfsRoot: sysfs.root };
  shim = await startShim(
    shimConfigSchema.parse({ ...config, intervalMs: 600_000, time: { mode: 'system' }, ...inputs }),
    {
      log: pino({ level: 'info' }, ring),
    },
  );
}

const messages = (wanted: string) =>
  broker.received.filter(({ kind }) => kind === wanted).map(({ payload }) => JSON.parse(payload || '{}'));
const history = (metric: string): unknown[] =>
  messages('state').flatMap((each) => (metric in each ? [each[metric]] : []));
const latest = (expected: object) =>
  eventually(() => expect(Object.assign({}, ...messages('state'))).toMatchObject(expected));

async function call(method: string, params: object): Promise<unknown> {
  const id = `call-${messages('reply').length}`;
  return eventually(async () => {
    await broker.say('mesh/v1/home/pi/cmd', JSON.stringify({ id, method, params }));
    const reply = messages('reply').find((each) => each.id === id);
    expect(reply).toBeDefined();
    return reply;
  });
}

/** Makes a port appear as a symbolic link, as in /dev/serial/by-id. The device is already sending `early`. */
function plug(early: string): void {
  socat = spawn('socat', ['-u', 'STDIN', `PTY,link=${folder}/port,raw,echo=0`]);
  socat.stdin.write(early, 'latin1');
}

async function unplug(): Promise<void> {
  if (socat?.kill()) await once(socat, 'exit');
  socat = undefined;
}

describeWithPeers('a serial port', ['socat'], () => {
  const terminals = (): string[] =>
    readdirSync('/proc/self/fd').filter(
      (fd) => existsSync(`/proc/self/fd/${fd}`) && readlinkSync(`/proc/self/fd/${fd}`).startsWith('/dev/pts/'),
    );

  it('may be absent, noisy and unplugged, and keeps its names across a restart', async () => {
    const [before, serial] = [terminals(), { uno: { path: `${folder}/port`, baud: 115_200 } }];
    await start({ serial });
    await latest({ uno_status: expect.stringContaining('it does not exist') });
    plug('mp: 99.9\r\n\xff\xfeTemp: 98\r\nmode:DIO, clock div:1\r\nReady.\r\n');
    await latest({ uno_status: expect.stringContaining('check the baud rate') });
    socat?.stdin.write(
      `x: ${'1'.repeat(70_000)}\r\nTemp: 21.5 \xb0C\ttemperature: 4\r\nOops\rTemp: 22\rTemp: 2`,
      'latin1',
    );
    // The machine's own thermometers have the first two names.
    await latest({ Temp: 22, temperature: 21.53, temperature_3: 4, uno_status: 'ok' });
    expect(messages('state').find(({ Temp }) => Temp === 21.5).$declare).toEqual({ units: { Temp: '°C' } });
    await expect(openSerial(serial.uno.path, { baudRate: 9_600 })).rejects.toThrow('is using it');
    await unplug();
    await latest({ Temp: null, temperature_3: null });
    expect(terminals()).toEqual(before);
    plug('3\nTemp: 23\n');
    await latest({ Temp: 23, uno_status: 'ok' });
    expect(history('Temp').filter(Boolean)).toEqual([21.5, 22, 23]);
    expect(JSON.stringify(messages('state'))).not.toMatch(/"(?:mp|x|uno|clock div)"|Temp":98/);

    await shim?.stop();
    await unplug();
    await start({ serial });
    await latest({ Temp: null, temperature_3: null, uno_status: expect.stringContaining('it does not exist') });
  });

  it('with named columns follows their header, and becomes unavailable when it falls silent', async () => {
    plug('\nH;T\n40;21,5\n');
    await start({ serial: { uno: { path: `${folder}/port`, columns: ['t', 'h'], silenceMsMax: 500 } } });
    await latest({ t: null, h: null, uno_status: 'No reading for 0.5 s. The port is silent.' });
    expect(history('t').filter(Boolean)).toEqual([21.5]);
  });
});

describe('a command', () => {
  it('gives readings, and its failures give none', async () => {
    const commands = {
      tank: { run: `test -e ${folder}/broken && { echo 0; echo token >&2; exit 3; }; echo 73.5`, intervalMs: 100 },
      list: { run: ['printf', 'Report\\r\\nFlow: 3,2 L/min\\r\\nLevel = 7'] },
      json: { run: 'printf \'{\\n "a": {\\n  "b": 1\\n }\\n}\\n\'' },
      csv: { run: 'echo y,x; echo 2,1', columns: ['x', 'y'] },
      bare: { run: 'echo 1.5,2' },
      twice: { run: 'echo 1; echo 2' },
      quiet: { run: 'true' },
      flood: { run: 'yes flood=1' },
      missing: { run: [`${folder}/nothing`] },
    };
    await start({ commands });
    await latest({
      tank: 73.5,
      tank_status: 'ok',
      Flow: 3.2,
      Level: 7,
      'a.b': 1,
      x: 1,
      y: 2,
      bare_status: expect.stringContaining('set "columns"'),
      twice_status: expect.stringContaining('several values'),
      quiet_status: 'The command printed nothing.',
      flood_status: 'The command printed more than 65536 bytes.',
      missing_status: expect.stringContaining('ENOENT'),
    });
    await once(spawn('touch', [`${folder}/broken`]), 'exit');
    await latest({ tank: null, tank_status: 'The command ended with exit code 3.' });
    expect([...history('tank'), ...history('flood'), ...history('twice')].filter((each) => each !== 73.5)).toEqual([
      null,
    ]);
    expect(ring.last(100).join()).toContain('token');
  });

  it('that fails now and then is retried, and stays available', async () => {
    const run = `echo >>${folder}/runs; n=$(wc -l <${folder}/runs); [ $((n % 4)) != 0 ] && echo $n`;
    await start({ commands: { dht: { run, intervalMs: 100 } } });
    await eventually(() => expect(history('dht').slice(0, 7)).toEqual([1, 2, 3, 5, 6, 7, 9]));
    expect(history('dht_status')).toEqual(['ok']);
  });

  it('never overlaps, and is killed with its children at the timeout and at shutdown', async () => {
    const pids = (name: string): string[] => readFileSync(`${folder}/${name}`, 'utf8').trim().split('\n');
    const isRunning = (pid: string): boolean => existsSync(`/proc/${pid}/cwd`);
    const hang = (name: string): string => `echo hung=1; sleep 600 & echo $! >>${folder}/${name}; wait`;
    const slow = `mkdir ${folder}/lock || touch ${folder}/overlap; sleep 0.25; rmdir ${folder}/lock; echo 1`;
    await start({
      commands: {
        hung: { run: hang('hung'), intervalMs: 100, timeoutMs: 500 },
        last: { run: hang('last'), timeoutMs: 600_000 },
        slow: { run: slow, intervalMs: 100 },
      },
    });
    await latest({ hung_status: 'The command was killed after 0.5 s.' });
    await eventually(() => expect([pids('hung').length > 1, history('slow').length > 2]).toEqual([true, true]));
    expect([isRunning(pids('hung')[0]!), isRunning(pids('last')[0]!)]).toEqual([false, true]);
    await shim?.stop();
    await eventually(() => expect([...pids('hung'), ...pids('last')].filter(isRunning)).toEqual([]));
    expect([history('hung'), existsSync(`${folder}/overlap`)]).toEqual([[], false]);
  });

  it('cannot be set or changed through the shadow, an update or a call', async () => {
    const run = `touch ${folder}/remote`;
    const inputs = { commands: { own: { run }, added: { run } }, serial: { uno: { path: '/dev/null' } }, modbus: {} };
    const own = { commands: { own: { run: 'echo 1', intervalMs: 100 } }, updates: { keys: ['ab'.repeat(32)] } };
    await start(own);
    await eventually(() => expect(messages('shadow/get')).not.toEqual([]));
    const state = { ...inputs, rebootCommand: [run], updates: inputs, release: inputs, calibration: inputs };
    await broker.say('mesh/v1/home/pi/shadow/update/delta', JSON.stringify({ version: 1, state }));
    const refused = () =>
      messages('shadow/update')
        .at(-1)
        ?.state.reported.refused?.map(({ setting }: never) => setting);
    await eventually(() => expect(refused()).toEqual(Object.keys(state)));
    expect(await call('identify', {})).toMatchObject({ result: { methods: ['ping', 'identify', 'read', 'logs'] } });
    expect(await call('read', inputs)).toMatchObject({ code: 'DEVICE_ARGUMENTS_INVALID' });
    await shim?.stop();
    const runs = history('own').length;
    await start(own);
    await eventually(() => expect(history('own').length).toBeGreaterThan(runs + 1));
    expect([existsSync(`${folder}/remote`), history('added_status'), history('uno_status')]).toEqual([false, [], []]);
  });
});

describeWithPeers('a Modbus bus', MODBUS_PEERS, () => {
  it('is polled and switched, and a dead unit or an unplugged adapter is unavailable', async () => {
    const server = await startModbusServer({ 1: { input: { 0: float32(230.5) }, coil: { 0: [0] } } });
    onTestFinished(() => server.stop());
    const pull = await server.serial(`${folder}/bus`);
    const registers = [
      { name: 'voltage', input: 0, type: 'float32', unit: 'V' },
      { name: 'fan', coil: 0, writable: true },
    ];
    const unit = (id: number, timeout: string) => ({
      url: `rtu://${folder}/bus?unit=${id}&timeout=${timeout}&pause=0`,
      map: { registers },
      intervalMs: 200,
    });
    await start({ modbus: { meter: unit(1, '10s'), dead: unit(2, '50ms') } });
    await latest({ 'meter.voltage': 230.5, 'meter.fan': false, meter_status: 'ok', 'dead.voltage': null });
    expect(messages('state').find((each) => each['meter.voltage']).$declare.units).toEqual({ 'meter.voltage': 'V' });
    expect(await call('gpio', { output: 'meter.fan', value: 1 })).toMatchObject({ result: { value: true } });
    expect(await server.get(1, 'coil', 0)).toEqual([1]);
    expect(await call('gpio', { output: 'dead.fan', value: 1 })).toHaveProperty('reason');
    expect(await call('gpio', { output: 'meter.voltage', value: 1 })).toMatchObject({
      code: 'DEVICE_ARGUMENTS_INVALID',
    });
    await pull();
    await latest({ 'meter.voltage': null, meter_status: expect.stringContaining('it does not exist') });
    await server.serial(`${folder}/bus`);
    await latest({ 'meter.voltage': 230.5, 'meter.fan': true, meter_status: 'ok' });
  });

  it('has no values for two failed polls, and is unavailable from the third', async () => {
    const server = await startModbusServer({ 1: { input: { 0: [7] } } });
    onTestFinished(() => server.stop());
    const recorded: object[] = [];
    const meter = { url: server.url(1), map: { registers: [{ name: 'n', input: 0 }] }, intervalMs: 100 };
    const record = async (values: object) => void recorded.push(values);
    const deps = { clock: systemClock, log: pino({ enabled: false }), names: new SensorNames(), latestMs: Date.now };
    const polling = openModbus({ meter }, { ...deps, record });
    polling.start();
    onTestFinished(() => polling.stop());
    await eventually(() => expect(recorded).toContainEqual({ 'meter.n': 7 }));
    await server.stop();
    const failed = () => recorded.filter((values) => values['meter.n'] !== 7).slice(0, 3);
    await eventually(() => expect(failed()).toEqual([{}, {}, { 'meter.n': null, meter_status: expect.any(String) }]));
  });
});

it('the bundle imports no built-in module that only an input of the gateways needs', async () => {
  const bundle = await bundleShim();
  expect(bundle).toContain('from"node:tty"');
  expect(bundle.match(/from"node:https?"/g)).toBeNull();
});
