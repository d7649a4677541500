import { cp, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { derivedPassword } from '../../../core/auth/index.ts';
import { type Clock, systemClock } from '../../../core/base/time/index.ts';
import { type Shim, shimConfigSchema, startShim } from '../../../firmware-shim/index.ts';
import { type MeshAt, UdpResponder } from '../../../gateway/clock-sync/devices/index.ts';
import { eventually } from '../../support/eventually.ts';
import { MqttTimeServer } from '../../support/mqtt-time-server.ts';
import { PlainBroker, payloadsOf } from '../../support/plain-broker.ts';
import { FakeSysfs } from '../fake-sysfs.ts';
import { SocketClient } from '../socket-client.ts';

const DEVICE = 'pi';
const SITE_KEY = 'a site key of some length';
/** Mesh time is in 2001, so that it cannot be confused with any wall clock. */
const MESH_MS = 1_000_000_000_000;
const meshAt: MeshAt = (monotonicMs) => ({ ms: MESH_MS + monotonicMs, uncertaintyMs: 0.5, kind: 'relative' });
const meshNow = (): number => meshAt(systemClock.monotonicMs()).ms;
const LIFE_A = '11111111-2222-4333-8444-555555555555';
const LIFE_B = '66666666-7777-4888-9999-aaaaaaaaaaaa';

/** The clock of a machine that boots now, with its wall clock at `wallMs`. */
function machine(wallMs: number): Clock {
  const bootMs = systemClock.monotonicMs();
  return {
    monotonicMs: () => systemClock.monotonicMs() - bootMs,
    wallMs: () => wallMs + systemClock.monotonicMs() - bootMs,
    setTimer: systemClock.setTimer,
  };
}

let folder: string;
let sysfs: FakeSysfs;
let broker: PlainBroker;
let shim: Shim | undefined;
let server: MqttTimeServer | undefined;
const clients: SocketClient[] = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-shim-time-'));
  // No sensors, so that all readings come from the test.
  sysfs = await FakeSysfs.create({ 'proc/sys/kernel/random/boot_id': LIFE_A });
  broker = await new PlainBroker().start();
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await shim?.stop();
  await server?.stop();
  shim = undefined;
  server = undefined;
  await broker.kill();
  await sysfs.remove();
  await rm(folder, { recursive: true });
});

async function start(clock: Clock, time: object = {}, input: object = {}): Promise<void> {
  const config = shimConfigSchema.parse({
    device: DEVICE,
    brokers: [broker.url],
    dataDir: join(folder, 'data'),
    sysfsRoot: sysfs.root,
    socketPath: join(folder, 'readings.sock'),
    intervalMs: 60_000,
    drivers: { disk: false },
    time: { waitMsMax: 60_000, ...time },
    ...input,
  });
  shim = await startShim(config, { log: pino({ level: 'silent' }), clock });
}

/** Submits readings and waits until they are on disk. */
async function handIn(...lines: string[]): Promise<void> {
  const client = new SocketClient(join(folder, 'readings.sock'));
  clients.push(client);
  client.write(lines.map((line) => `${line}\n`).join(''));
  await eventually(() => expect(client.answers).toEqual(lines.map(() => 'ok')));
}

async function end(): Promise<void> {
  await shim?.stop();
  shim = undefined;
}

function published(): { x: number; ts?: number; tq: string }[] {
  return broker.received
    .flatMap(({ kind, payload }) => payloadsOf(kind, payload))
    .map((payload) => JSON.parse(payload));
}

const questions = (): number => broker.received.filter(({ kind }) => kind === 'time').length;

describe('a machine that starts in 1970', () => {
  it('publishes nothing before it knows the time over MQTT, and then everything in order, none from before its boot', async () => {
    const bootMs = meshNow();
    await start(machine(0));
    await handIn('reading x=0', 'reading x=1', `reading x=2 ${MESH_MS}000000`);
    await eventually(() => expect(questions()).toBeGreaterThan(3));
    expect(published()).toEqual([]);
    const beforeMs = meshNow();
    server = await MqttTimeServer.start(broker.url, meshAt);
    await eventually(() => expect(published()).toHaveLength(3));
    await handIn('reading x=3');
    await eventually(() => expect(published()).toHaveLength(4));
    const [zero, one, two, three] = published();
    expect([zero?.tq, one?.tq, three?.tq]).toEqual(['sync', 'sync', 'sync']);
    const timestamps = [bootMs, zero?.ts, one?.ts, beforeMs, three?.ts, meshNow()] as number[];
    // Check that the timestamps ascend, with 10 ms of slack: they are whole ms, and accurate only to a few ms.
    for (let at = 1; at < timestamps.length; at++) {
      expect((timestamps[at] as number) - (timestamps[at - 1] as number), `stamp ${at}`).toBeGreaterThan(-10);
    }
    // A timestamp supplied by the program is kept unchanged.
    expect(two).toMatchObject({ ts: MESH_MS, tq: 'est' });
  });

  it('publishes without a timestamp when no time source responds for long enough', async () => {
    await start(machine(0), { waitMsMax: 50 });
    await handIn('reading x=0');
    await eventually(() => expect(published()).toHaveLength(1));
    expect(published()[0]).toMatchObject({ x: 0, tq: 'none' });
    expect(published()[0]).not.toHaveProperty('ts');
    expect(JSON.stringify(published())).not.toContain('@');
  });

  it("timestamps readings of an earlier boot between that boot's last known time and its own start", async () => {
    await broker.kill();
    const bootMs = meshNow();
    await start(machine(0));
    await handIn('reading x=0', 'reading x=1');
    await end();
    await sysfs.write('proc/sys/kernel/random/boot_id', LIFE_B);
    await broker.start();
    server = await MqttTimeServer.start(broker.url, meshAt);
    const secondBootMs = meshNow();
    await start(machine(0));
    await handIn('reading x=2');
    await eventually(() => expect(published()).toHaveLength(3));
    const [zero, one, two] = published();
    expect([zero, one, two].map((reading) => [reading?.x, reading?.tq])).toEqual([
      [0, 'est'],
      [1, 'est'],
      [2, 'sync'],
    ]);
    expect(zero?.ts).toBeGreaterThan(bootMs - 10);
    expect(zero?.ts).toBeLessThanOrEqual(one?.ts as number);
    expect(one?.ts).toBeLessThan(secondBootMs + 10);
    expect(one?.ts).toBeLessThanOrEqual(two?.ts as number);
  });

  it('republishes the same bytes after a crash that lost acknowledgements, although mesh time has changed', async () => {
    const [data, crashed] = [join(folder, 'data'), join(folder, 'crashed')];
    const clock = machine(0);
    await start(clock);
    await handIn('reading x=0', 'reading x=1');
    await end();
    await cp(data, crashed, { recursive: true });
    server = await MqttTimeServer.start(broker.url, meshAt);
    await start(clock);
    await eventually(() => expect(published()).toHaveLength(2));
    await end();
    await server.stop();
    await cp(join(data, 'time-lines'), join(crashed, 'time-lines'));
    await rm(data, { recursive: true });
    await rename(crashed, data);
    server = await MqttTimeServer.start(broker.url, (atMs) => ({ ...meshAt(atMs), ms: meshAt(atMs).ms + 500 }));
    await start(clock);
    await eventually(() => expect(published()).toHaveLength(4));
    expect([...broker.readings().values()].map((payloads) => payloads.size)).toEqual([1, 1]);
  });
});

describe('a machine whose wall clock is right enough', () => {
  const WALL_MS = 1_763_800_000_000;

  it('is trusted when no time source responds, and that is reported', async () => {
    await start(machine(WALL_MS), { waitMsMax: 50 });
    await handIn('reading x=0');
    await eventually(() => expect(published()).toHaveLength(1));
    const [reading] = published();
    expect(reading?.tq).toBe('est');
    expect(reading?.ts).toBeGreaterThanOrEqual(WALL_MS);
    expect(reading?.ts).toBeLessThan(WALL_MS + 60_000);
  });

  it('follows a gateway over UDP', async () => {
    const answers = new UdpResponder({
      name: 'gateway-1',
      siteKey: SITE_KEY,
      listen: { host: '127.0.0.1', port: 0 },
      clock: systemClock,
      meshAt,
    });
    await answers.start();
    const beforeMs = meshNow();
    const password = derivedPassword(SITE_KEY, 'device', DEVICE);
    const time = { mode: 'udp', servers: [`127.0.0.1:${answers.port}`] };
    await start(machine(WALL_MS), time, { username: DEVICE, password });
    await handIn('reading x=0');
    await eventually(() => expect(published()).toHaveLength(1));
    const [reading] = published();
    expect(reading?.tq).toBe('sync');
    expect((reading?.ts as number) - beforeMs).toBeGreaterThan(-10);
    expect(reading?.ts).toBeLessThan(meshNow() + 10);
    expect(answers.counts.forged).toBe(0);
    expect(questions()).toBe(0);
    await answers.stop();
  });

  it('asks over MQTT if UDP gets no response, as with a password from `device add`', async () => {
    const listen = { host: '127.0.0.1', port: 0 };
    const answers = new UdpResponder({ name: 'gateway-1', siteKey: SITE_KEY, listen, clock: systemClock, meshAt });
    await answers.start();
    onTestFinished(() => answers.stop());
    server = await MqttTimeServer.start(broker.url, meshAt);
    const time = { mode: 'udp', servers: [`127.0.0.1:${answers.port}`] };
    await start(machine(WALL_MS), time, { username: DEVICE, password: 'not derived' });
    await handIn('reading x=0');
    await eventually(() => expect(published()).toHaveLength(1));
    expect(published()[0]?.ts).toBeLessThan(meshNow() + 60_000);
    expect(answers.counts.answered).toBe(0);
  });

  it('publishes records of an older shim, or of the mode `system`, unchanged', async () => {
    await broker.kill();
    await start(machine(WALL_MS), { mode: 'system' });
    await handIn('reading x=0');
    await end();
    await broker.start();
    await start(machine(WALL_MS));
    await eventually(() => expect(published()).toHaveLength(1));
    expect(published()[0]).toMatchObject({ x: 0, tq: 'est' });
  });

  it('opens although its saved time state is damaged', async () => {
    await start(machine(WALL_MS));
    await end();
    await writeFile(join(folder, 'data', 'time-lines'), '{"torn');
    server = await MqttTimeServer.start(broker.url, meshAt);
    await start(machine(WALL_MS));
    await handIn('reading x=0');
    await eventually(() => expect(published()).toHaveLength(1));
    expect(published()[0]?.tq).toBe('sync');
  });
});
