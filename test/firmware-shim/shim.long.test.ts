import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtemp, open, readdir, readFile, rm, truncate, unlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { deviceMetaSchema, gapSchema, parseReading } from '../../core/protocol/index.ts';
import { type Shim, shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { endOfFrames } from '../core/base/wal/support.ts';
import { eventually } from '../support/eventually.ts';
import { describeWithPeers } from '../support/peers.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { FakeSysfs } from './fake-sysfs.ts';
import { ShimProcess } from './shim-process.ts';
import { SocketClient } from './socket-client.ts';

const DEVICE = 'pi';
let folder: string;
let sysfs: FakeSysfs;
let broker: PlainBroker;
const clients: SocketClient[] = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-shim-'));
  sysfs = await FakeSysfs.create();
  broker = await new PlainBroker().start();
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await broker.kill();
  await sysfs.remove();
  await rm(folder, { recursive: true });
});

function configOf(input: object = {}) {
  return {
    device: DEVICE,
    brokers: [broker.url],
    dataDir: join(folder, 'data'),
    socketPath: join(folder, 'readings.sock'),
    sysfsRoot: sysfs.root,
    intervalMs: 60_000,
    time: { mode: 'system' },
    ...input,
  };
}

function client(): SocketClient {
  const made = new SocketClient(join(folder, 'readings.sock'));
  clients.push(made);
  return made;
}

function seqsOf(payloads: Iterable<string>): number[] {
  return [...payloads].map((payload) => parseReading(Buffer.from(payload), Number.MAX_SAFE_INTEGER).seq as number);
}

describe('a shim in this process', () => {
  let shim: Shim | undefined;
  const start = async (input: object = {}): Promise<Shim> => {
    shim = await startShim(shimConfigSchema.parse(configOf(input)), { log: pino({ level: 'silent' }) });
    return shim;
  };
  afterEach(async () => {
    await shim?.stop();
    shim = undefined;
  });

  it('describes itself and publishes its sensors, numbered from 1', async () => {
    const running = await start({ intervalMs: 100 });
    expect(running.sensors).toContain('pressure');
    await eventually(() => expect(broker.readings().size).toBeGreaterThanOrEqual(3));
    const [meta, online] = broker.received;
    expect(deviceMetaSchema.parse(JSON.parse(meta?.payload ?? ''))).toMatchObject({ source: 'sensor' });
    expect(online).toMatchObject({ kind: 'availability', payload: 'online', retain: true });
    await running.stop();
    const states = broker.received.filter(({ kind }) => kind === 'state').map(({ payload }) => payload);
    expect(seqsOf(states)).toEqual(states.map((_, i) => i + 1));
    expect(JSON.parse(states[0] ?? '')).toMatchObject({ tq: 'est', temperature: 21.53, load1: 0.52 });
    expect(broker.received.at(-1)).toMatchObject({ kind: 'availability', payload: 'offline' });
  });

  it('does not derive a login for a reserved name', async () => {
    await expect(start({ device: 'store', siteKey: 'key' })).rejects.toThrow('store is reserved');
  });

  it('follows its shadow, persists the settings, and reports those it refuses', async () => {
    const tell = (desired: object, version: number) =>
      broker.say('mesh/v1/home/pi/shadow/update/delta', JSON.stringify({ version, state: desired }));
    const reported = () =>
      broker.received
        .filter(({ kind }) => kind === 'shadow/update')
        .map(({ payload }) => JSON.parse(payload).state.reported);
    const running = await start();
    await eventually(() => expect(broker.received.some(({ kind }) => kind === 'shadow/get')).toBe(true));
    await tell({ intervalMs: 100, calibration: { temperature: { offset: 10 } } }, 1);
    await eventually(() => expect(broker.readings().size).toBeGreaterThanOrEqual(3));
    const calibration = { temperature: { offset: 10 } };
    expect(reported().at(-1)).toEqual({ intervalMs: 100, calibration, refused: null });
    const last = broker.received.findLast(({ kind }) => kind === 'state');
    expect(JSON.parse(last?.payload ?? '')).toMatchObject({ temperature: 31.53 });
    await tell({ intervalMs: 1, colour: 'red', calibration: { temperature: { scale: 2 } } }, 2);
    const both = { temperature: { offset: 10, scale: 2 } };
    await eventually(() =>
      expect(reported().at(-1)).toMatchObject({
        intervalMs: 100,
        calibration: both,
        refused: [{ setting: 'intervalMs', reason: expect.stringContaining('100') }, { setting: 'colour' }],
      }),
    );
    await tell({ intervalMs: 60_000 }, 1);
    await running.stop();
    const before = broker.readings().size;
    await start();
    await eventually(() => expect(broker.readings().size).toBeGreaterThan(before + 2));

    const current = {
      version: 3,
      metadata: {},
      state: { desired: { intervalMs: 100 }, reported: { calibration: both } },
    };
    await broker.say('mesh/v1/home/pi/shadow/update/documents', JSON.stringify({ current }));
    await eventually(() => expect(reported().at(-1)).toEqual({ intervalMs: 100, calibration: null, refused: null }));
    await eventually(() =>
      expect(broker.received.findLast(({ kind }) => kind === 'state')?.payload).toContain('"temperature":21.53'),
    );
  });

  it('reports a sensor as unavailable while it is unplugged, and resumes when it is back', async () => {
    await start({ intervalMs: 100 });
    const last = () => JSON.parse(broker.received.findLast(({ kind }) => kind === 'state')?.payload ?? '{}');
    await eventually(() => expect(last()).toMatchObject({ temperature: 21.53 }));
    await sysfs.unplug('sys/bus/iio/devices/iio:device0');
    await eventually(() =>
      expect(last()).toMatchObject({ temperature: null, humidity: null, cpu_temperature: 48.312 }),
    );
    await sysfs.write('sys/bus/iio/devices/iio:device0/in_temp_input', '19000');
    await eventually(() => expect(last()).toMatchObject({ temperature: 19, humidity: null }));
  });

  it('reports as its shadow specifies: by exception, and the rest at an interval', async () => {
    const desired = { intervalMs: 100, publishIntervalMs: 3_600_000, deadBand: { temperature: 1 } };
    await start();
    await eventually(() => expect(broker.received.some(({ kind }) => kind === 'shadow/get')).toBe(true));
    await broker.say('mesh/v1/home/pi/shadow/update/delta', JSON.stringify({ version: 1, state: desired }));
    await eventually(() => expect(broker.received.some(({ kind }) => kind === 'shadow/update')).toBe(true));
    const before = broker.readings().size;
    await sysfs.write('sys/bus/iio/devices/iio:device0/in_temp_input', '22000');
    await new Promise((resolve) => setTimeout(resolve, 300));
    await sysfs.write('sys/bus/iio/devices/iio:device0/in_temp_input', '23000');
    await eventually(() => expect(broker.readings().size).toBe(before + 1));
    const { seq, boot, ts, tq, ...told } = JSON.parse(
      broker.received.findLast(({ kind }) => kind === 'state')?.payload ?? '{}',
    );
    expect(told).toEqual({ temperature: 23 });
  });

  it('buffers readings with their timestamps while the broker is down, and continues the sequence', async () => {
    const running = await start();
    await eventually(() => expect(broker.readings().size).toBe(1));
    await broker.kill();
    const one = client();
    const beforeMs = Date.now();
    one.write(Array.from({ length: 300 }, (_, i) => `reading x=${i}\n`).join(''));
    await eventually(() => expect(one.answers).toHaveLength(300));
    const afterMs = Date.now();
    await running.stop();
    await broker.start();
    await start();
    await eventually(() => expect(broker.readings().size).toBe(302));
    const states = broker.received.filter(({ kind }) => kind === 'state').map(({ payload }) => payload);
    const buffered = states.filter((payload) => 'x' in JSON.parse(payload)).map((payload) => JSON.parse(payload));
    expect(buffered.map(({ x }) => x)).toEqual(Array.from({ length: 300 }, (_, i) => i));
    expect(buffered.every(({ ts }) => ts >= beforeMs && ts <= afterMs)).toBe(true);
    expect(seqsOf(states)).toEqual(Array.from({ length: 302 }, (_, i) => i + 1));
    expect(new Set(states.map((payload) => JSON.parse(payload).boot)).size).toBe(1);
  });

  it('sends newest first after an outage if configured, each once, and resumes after a crash', async () => {
    const backfill = { buffer: { backfill: 'newest-first' } };
    const running = await start(backfill);
    await eventually(() => expect(broker.readings().size).toBe(1));
    await broker.kill();
    const one = client();
    const count = 1_000;
    one.write(Array.from({ length: count }, (_, i) => `reading x=${i}\n`).join(''));
    await eventually(() => expect(one.answers).toHaveLength(count));
    await broker.start();
    await eventually(() => expect(broker.readings().size).toBeGreaterThan(200));
    await running.stop();
    const before = broker.readings().size;
    await start(backfill);
    await eventually(() => expect(broker.readings().size).toBe(count + 2));
    const values = [...broker.readings().values()].map((payloads) => JSON.parse([...payloads][0] as string).x);
    const handedIn = values.filter((x) => x !== undefined) as number[];
    expect(Math.min(...handedIn.slice(0, 100))).toBeGreaterThan(count / 2);
    expect(new Set(handedIn).size).toBe(count);
    const again = broker.received.filter(({ kind }) => kind === 'state').length - broker.readings().size;
    expect(again).toBeLessThan(before);
    expect(broker.received.filter(({ kind }) => kind === 'gap')).toEqual([]);
  });

  it('drops the oldest at its limit and declares exactly those', async () => {
    await broker.kill();
    const running = await start({ buffer: { bytesMax: 64 * 1024 } });
    const one = client();
    const count = 4_000;
    one.write(Array.from({ length: count }, (_, i) => `reading x=${i}\n`).join(''));
    await eventually(() => expect(one.answers).toHaveLength(count));
    expect(new Set(one.answers)).toEqual(new Set(['ok']));
    await broker.start();
    await eventually(() => expect(running.counts().acknowledged + running.counts().dropped).toBe(count + 1));
    const gaps = broker.received.filter(({ kind }) => kind === 'gap').map(({ payload }) => JSON.parse(payload));
    expect(gaps.length).toBeGreaterThan(0);
    const seen = new Set(seqsOf([...broker.readings().values()].flatMap((payloads) => [...payloads])));
    for (const gap of gaps.map((json) => gapSchema.parse(json))) {
      expect(gap.cause).toBe('SHIM_RING_FULL');
      for (let seq = gap.fromSeq; seq <= gap.toSeq; seq++) {
        expect(seen.has(seq)).toBe(false);
        seen.add(seq);
      }
    }
    expect(seen.size).toBe(count + 1);
  });

  it('declares after a restart what was dropped while it was offline', async () => {
    await broker.kill();
    const bound = { buffer: { bytesMax: 64 * 1024 } };
    const first = await start(bound);
    const one = client();
    const count = 3_000;
    one.write(Array.from({ length: count }, (_, i) => `reading x=${i}\n`).join(''));
    await eventually(() => expect(one.answers).toHaveLength(count));
    await first.stop();
    await broker.start();
    const second = await start(bound);
    const all = count + 2;
    await eventually(() => expect(second.counts().acknowledged + second.counts().dropped).toBe(all));
    expect(second.counts().dropped).toBeGreaterThan(1_000);
    const seen = new Set(seqsOf([...broker.readings().values()].flatMap((payloads) => [...payloads])));
    for (const { payload } of broker.received.filter(({ kind }) => kind === 'gap')) {
      const { fromSeq, toSeq } = gapSchema.parse(JSON.parse(payload));
      for (let seq = fromSeq; seq <= toSeq; seq++) {
        expect(seen.has(seq)).toBe(false);
        seen.add(seq);
      }
    }
    expect([seen.size, Math.max(...seen)]).toEqual([all, all]);
  });

  it('uses a new boot id from where its log tail may be lost, and the old one before that', async () => {
    const first = await start();
    await eventually(() => expect(broker.readings().size).toBe(1));
    await broker.kill();
    const one = client();
    one.write(Array.from({ length: 20 }, (_, i) => `reading x=${i}\n`).join(''));
    await eventually(() => expect(one.answers).toHaveLength(20));
    await first.stop();
    // Simulate a power cut on a card that ignores syncs: the last records and the end mark are lost.
    const readings = join(folder, 'data', 'readings');
    const segment = join(readings, (await readdir(readings)).filter((name) => name.endsWith('.log')).at(-1) as string);
    await truncate(segment, endOfFrames(await readFile(segment)) - 100);
    await unlink(join(readings, 'end-mark'));
    await broker.start();
    const second = await start();
    const bootsSeen = () => [...new Set([...broker.readings().keys()].map((key) => key.split('/')[1] as string))];
    await eventually(() => expect(bootsSeen()).toHaveLength(2));
    // Count the surviving socket readings: all readings except each run's one sensor reading.
    const kept = broker.readings().size - 2;
    expect(kept).toBeGreaterThan(10);
    expect(kept).toBeLessThan(20);
    const numbers = [...broker.readings().keys()].map((key) => key.split('/').slice(1) as [string, string]);
    const boots = bootsSeen();
    const seqs = boots.map((boot) => numbers.filter(([of]) => of === boot).map(([, seq]) => Number(seq)));
    expect(seqs).toEqual([Array.from({ length: kept + 1 }, (_, i) => i + 1), [1]]);
    // The new boot id is kept across a restart.
    await second.stop();
    await start();
    await eventually(() => expect(broker.readings().has(`${DEVICE}/${boots[1]}/2`)).toBe(true));
  });

  it('keeps the reading that it is taking when it is stopped', async () => {
    await sysfs.unplug('proc/uptime');
    const running = await start({ intervalMs: 100 });
    const path = join(sysfs.root, 'proc/uptime');
    execFileSync('mkfifo', [path]);
    // Opening the pipe blocks until the shim reads it, so a sample is in progress.
    const uptime = await open(path, 'w');
    const before = running.counts().recorded;
    const stopped = running.stop();
    await uptime.write('4711');
    await uptime.close();
    await stopped;
    expect(running.counts().recorded).toBe(before + 1);
    expect(broker.received.some(({ payload }) => payload.includes('"uptime":4711'))).toBe(true);
  });

  it('starts counting under a new boot id when its data is gone', async () => {
    const first = await start();
    await eventually(() => expect(broker.readings().size).toBe(1));
    await first.stop();
    await rm(join(folder, 'data', 'readings'), { recursive: true });
    await start();
    await eventually(() => expect(broker.readings().size).toBe(2));
    expect(seqsOf([...broker.readings().values()].flatMap((payloads) => [...payloads]))).toEqual([1, 1]);
  });
});

describeWithPeers('a shim process', ['mosquitto_sub'], () => {
  const peers: ChildProcess[] = [];
  let shim: ShimProcess | undefined;
  afterEach(async () => {
    for (const peer of peers.splice(0)) peer.kill();
    await shim?.end('SIGKILL');
  });

  const subscribe = (): { lines: string[] } => {
    const seen: { lines: string[] } = { lines: [] };
    const peer = spawn('mosquitto_sub', ['-p', String(broker.port), '-q', '1', '-t', `mesh/v1/home/${DEVICE}/#`, '-v']);
    peers.push(peer);
    let rest = '';
    peer.stdout.on('data', (chunk) => {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop() ?? '';
      seen.lines.push(...lines);
    });
    return seen;
  };

  it('loses no reading that its socket acknowledged, after SIGKILL while the broker is down', async () => {
    const configFile = join(folder, 'shim.yaml');
    await writeFile(configFile, JSON.stringify(configOf()));
    shim = new ShimProcess(configFile);
    expect(await shim.start()).toMatchObject({ device: DEVICE, socketPath: join(folder, 'readings.sock') });
    await eventually(() => expect(broker.readings().size).toBe(1));
    await broker.kill();

    const writer = client();
    let written = 0;
    // Write faster than the shim can respond, so that some lines are unacknowledged at the kill.
    const flood = setInterval(() => {
      for (let i = 0; i < 20; i++) writer.write(`reading x=${written++}\n`);
    }, 2);
    await eventually(() => expect(writer.answers.length).toBeGreaterThan(500));
    await shim.end('SIGKILL');
    clearInterval(flood);
    const acknowledged = writer.answers.filter((answer) => answer === 'ok').length;
    expect(acknowledged).toBe(writer.answers.length);

    await broker.start();
    const subscriber = subscribe();
    await shim.start();
    await eventually(() => expect(broker.readings().size).toBeGreaterThanOrEqual(acknowledged + 1));
    const values = [...broker.readings().values()].map((payloads) => {
      expect(payloads.size).toBe(1);
      return JSON.parse([...payloads][0] ?? '').x as number | undefined;
    });
    for (let x = 0; x < acknowledged; x++) expect(values).toContain(x);

    // A new reading reaches a third-party client.
    const late = client();
    await eventually(() => {
      late.write('{"late":1}\n');
      expect(
        subscriber.lines.some((line) => line.startsWith(`mesh/v1/home/${DEVICE}/state`) && line.includes('"late":1')),
      ).toBe(true);
    });
    expect(await shim.end('SIGTERM')).toBe(0);
    await eventually(() => expect(subscriber.lines.at(-1)).toBe(`mesh/v1/home/${DEVICE}/availability offline`));
  });
});
