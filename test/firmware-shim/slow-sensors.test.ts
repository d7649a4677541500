import { setImmediate } from 'node:timers/promises';
import pino from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../core/base/random/index.ts';
import { delay, VirtualClock } from '../../core/base/time/index.ts';
import type { Values } from '../../core/protocol/index.ts';
import { shimConfigSchema } from '../../firmware-shim/config.ts';
import { Sampling } from '../../firmware-shim/sampling.ts';
import type { SensorFs } from '../../firmware-shim/sensor-fs.ts';
import { Sensors } from '../../firmware-shim/sensors.ts';
import { eventually } from '../support/eventually.ts';
import { FIXTURES, type Files, iio, probe } from './drivers/fixtures.ts';
import { FakeSysfs } from './fake-sysfs.ts';

const LIGHT = iio('tsl4531', { in_illuminance_raw: '321' }, 1);
const PROBES: Files = Object.assign(
  {},
  ...Array.from({ length: 30 }, (_, serial) => probe('72 01 4b 46 7f ff 0e 10 57', 23_125, serial)),
);

/** An in-memory sysfs whose reads take virtual time. */
function machine(files: Files, latencyMs: (path: string) => number) {
  const clock = new VirtualClock();
  const blocked = { now: 0, max: 0 };
  const fs: SensorFs = {
    async read(path) {
      if (latencyMs(path) > 0) {
        blocked.max = Math.max(blocked.max, ++blocked.now);
        await delay(clock, latencyMs(path));
        blocked.now--;
      }
      return files[path];
    },
    async list(folder) {
      const below = Object.keys(files).filter((path) => path.startsWith(`${folder}/`));
      return [...new Set(below.map((path) => path.slice(folder.length + 1).replace(/\/.*/, '')))];
    },
    deviceOf: async (path) => path,
    space: async () => undefined,
  };
  const after = async <T>(durationMs: number, result?: T): Promise<T | undefined> => {
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += 250) {
      await setImmediate();
      clock.advance(250);
    }
    return result;
  };
  return { fs, clock, blocked, after };
}

it('records an SCD4x once, when it has finished, and the other sensors meanwhile', async () => {
  const { fs, clock, after } = machine({ ...FIXTURES.scd4x[0], ...LIGHT }, (path) =>
    /device0.*_raw/.test(path) ? 5_000 : 0,
  );
  const folder = await FakeSysfs.create({});
  onTestFinished(() => folder.remove());
  const recorded: Values[] = [];
  const sampling = await Sampling.open(shimConfigSchema.parse({ dataDir: folder.root }), {
    fs,
    clock,
    log: pino({ enabled: false }),
    settings: () => ({}),
    recorder: { record: async () => {}, recordOwn: async (values) => void recorded.push(values as Values) },
  });
  await after(2_000, sampling.readNow());
  await after(13_000, sampling.readNow());
  await eventually(() => expect(recorded).toEqual([{ illuminance: 321 }, { illuminance: 321 }, FIXTURES.scd4x[1]]));
  expect(await after(2_000, sampling.readNow())).toEqual({ illuminance: 321, ...FIXTURES.scd4x[1] });
  await sampling.stop();
});

it('publishes missing hardware once after half a minute, and never gives a failed sensor its earlier value', async () => {
  const files = { ...LIGHT };
  const { fs, clock, after } = machine(files, () => 0);
  const folder = await FakeSysfs.create({});
  onTestFinished(() => folder.remove());
  const recorded: Values[] = [];
  const sampling = await Sampling.open(shimConfigSchema.parse({ dataDir: folder.root }), {
    fs,
    clock,
    log: pino({ enabled: false }),
    settings: () => ({}),
    checkHardware: async () => 'No response.',
    recorder: { record: async () => {}, recordOwn: async (values) => void recorded.push(values as Values) },
  });
  const statuses = () => recorded.flatMap((values) => values['hardware_status'] ?? []);
  await sampling.readNow();
  sampling.start();
  await after(29_000);
  expect(statuses()).toEqual([]);
  await after(20_000);
  expect(statuses()).toEqual(['No response.']);
  await sampling.stop();
  for (const path of Object.keys(files)) delete files[path];
  expect(await sampling.readNow()).toMatchObject({ illuminance: null });
});

it('reads 30 DS18B20 probes, two at a time', async () => {
  const { fs, clock, blocked, after } = machine(PROBES, (path) => (path.endsWith('w1_slave') ? 1_500 : 0));
  const values = await after(23_000, new Sensors({ fs, clock }).read());
  expect(Object.values(values ?? {})).toEqual(Array(30).fill(23.125));
  expect(blocked.max).toBe(2);
});

it.each([
  ['one probe', /000000000000\/w1_slave/, 1],
  ['the whole bus', /w1_slave/, 30],
])('when %s hangs, only that is unavailable, until it recovers', async (_case, pattern, unavailable) => {
  let hangMs = 0;
  const { fs, clock, blocked, after } = machine({ ...PROBES, ...LIGHT }, (path) => (pattern.test(path) ? hangMs : 0));
  const sensors = new Sensors({ fs, clock });
  const healthy = await sensors.read();
  hangMs = 80_000;
  for (let round = 0; round < 2; round++) expect(await after(10_000, sensors.read())).not.toHaveProperty('temperature');
  for (let round = 0; round < 3; round++) {
    const values = await after(10_000, sensors.read());
    expect(values).toMatchObject({ illuminance: 321, temperature: null });
    expect(Object.values(values ?? {}).filter((value) => value === null)).toHaveLength(unavailable);
  }
  expect(blocked.max).toBe(Math.min(unavailable, 2));
  hangMs = 0;
  await after(31_000);
  expect(await sensors.read()).toEqual(healthy);
});

/** A DHT22 whose reads of the temperature fail when `fails` says so. */
function flakyDht(fails: () => boolean) {
  const { fs, clock, after } = machine({ ...FIXTURES.dht22[0] }, () => 0);
  const read = async (path: string) => (path.endsWith('in_temp_input') && fails() ? undefined : fs.read(path));
  return { sensors: new Sensors({ fs: { ...fs, read }, clock }), after };
}

it('a DHT22 that fails every fourth read is in every sample for three minutes', async () => {
  let reads = 0;
  const { sensors, after } = flakyDht(() => ++reads % 4 === 0);
  for (let sample = 0; sample < 36; sample++) expect(await after(5_000, sensors.read())).toEqual(FIXTURES.dht22[1]);
});

it.each([
  [5_000, 3],
  [30_000, 2],
])(
  'sampled every %i ms, a failing sensor has no value, and is unavailable from sample %i',
  async (intervalMs, limit) => {
    const random = seededRandom(intervalMs);
    let [isFailing, inARow] = [false, 0];
    const { sensors, after } = flakyDht(() => isFailing);
    await sensors.read();
    for (let sample = 0; sample < 40; sample++) {
      isFailing = random.next() < 0.6;
      inARow = isFailing ? inARow + 1 : 0;
      const { temperature } = (await after(intervalMs + 2_000, sensors.read())) ?? {};
      expect(temperature).toBe(inARow === 0 ? -10.1 : inARow < limit ? undefined : null);
    }
  },
);
