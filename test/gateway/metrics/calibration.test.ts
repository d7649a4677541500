import { expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import type { MetricChange } from '../../../core/protocol/index.ts';
import { calibrated, forEachOutOfRange } from '../../../gateway/metrics/calibration.ts';
import { folder, gateway } from '../cluster/crdt/gateways.ts';
import { type Message, NOW_MS, pipeline, settingsOf } from './site.ts';

const LATER_MS = NOW_MS + 2_000;
const PROBE = { offset: -0.7, min: -50, max: 80 };

async function siteWith(changes: Record<string, MetricChange>) {
  const time = { nowMs: NOW_MS };
  const settings = settingsOf(await gateway('a', await folder()), time);
  await settings.change(Object.entries(changes).map(([metric, change]) => ['home/d', metric, change]));
  return { settings, time, ...pipeline(settings) };
}

test('gives the decimal result, without floating-point noise', () => {
  const random = seededRandom(1);
  const whole = (max: number): number => Math.round((2 * random.next() - 1) * max);
  for (let round = 0; round < 5_000; round++) {
    const [raw, scale, offset] = [whole(1e5), whole(1e3) || 1, whole(1e4)];
    expect(calibrated(raw / 100, scale / 100, offset / 100)).toBe((raw * scale + 100 * offset) / 1e4 + 0);
  }
  expect(calibrated(21.7, 1, -0.7)).toBe(21);
  expect(calibrated(3, 0.1, -0.3)).toBe(0);
  expect(calibrated(0, -1, 0)).toBe(0);
  expect(calibrated(3, 1e-30, 0)).toBe(3e-30);
  expect(calibrated(123_456_789_012.345, 1, 1)).toBe(123_456_789_013.345);
});

test('scales, then adds the offset, then checks the range, and keeps the raw value', async () => {
  const { decode, registry } = await siteWith({ level: { scale: 0.1, offset: 1, max: 11 }, temperature: { min: -50 } });
  const payloads = ['{"level":100,"temperature":4,"on":true}', '{"level":101,"temperature":-127,"x":null}'];
  expect(decode(...payloads.map((payload): Message => [payload, LATER_MS])).fields).toEqual([
    { level: 11, 'level~raw': 100, temperature: 4, on: 1 },
    { 'level~raw': 101, 'temperature~raw': -127, unavailable_text: 'x level temperature' },
  ]);
  expect(registry.get('home', 'd')).toMatchObject({ raw: { level: 101, temperature: -127 } });
  expect(registry.get('home', 'd')?.metrics).toEqual({ level: null, temperature: null, on: true });
  decode(['{"level":null,"temperature":5}', LATER_MS]);
  expect(registry.get('home', 'd')?.raw).toBeUndefined();
});

test('stores and counts a reading whose only value is out of range, or overflows', async () => {
  const { decode, counts } = await siteWith({ temperature: PROBE, big: { scale: 1e300 } });
  const { batch } = decode(
    ['{"temperature":-127}', LATER_MS],
    ['{"big":1e300}', LATER_MS],
    ['{"temperature":1}', LATER_MS],
  );
  const found: unknown[] = [];
  forEachOutOfRange(batch, 0, batch.count, (_key, metric, raw) => found.push([metric, raw]));
  expect(found).toEqual([
    ['temperature', -127],
    ['big', 1e300],
  ]);
  expect(counts).toMatchObject({ stored: 3, rejected: 0 });
});

test("does not confuse the raw value with a device's own fields", async () => {
  const { decode } = await siteWith({ t: { offset: 1 }, mode: { offset: 1 } });
  expect(decode(['{"t":"1.5","t_raw":7,"t~raw":8,"mode":"eco"}', LATER_MS]).fields).toEqual([
    { t: 2.5, 't~raw': 1.5, t_text: '1.5', t_raw: 7, 't~raw.value': 8, mode_text: 'eco' },
  ]);
});

test('corrects third-party messages and backfills by their receive time', async () => {
  const { decode } = await siteWith({ temperature: PROBE });
  const { fields } = decode(
    ['{"AM2301":{"Temperature":71.06},"TempUnit":"F"}', LATER_MS, 'tele/d/SENSOR'],
    [`[{"ts":${NOW_MS - 60_000},"temperature":21.7}]`, LATER_MS],
    ['{"temperature":21.7}', NOW_MS],
  );
  expect(fields.map(({ temperature }) => temperature)).toEqual([21, 21, 21.7]);
});

test('gives the same points with plans, without them, and in a replay after later changes', async () => {
  const { settings, time, decode, calls } = await siteWith({ temperature: PROBE });
  const random = seededRandom(1);
  const messages: Message[] = [];
  const live = [];
  for (const change of [{ scale: 2 }, { offset: null }, { min: null, max: null, scale: null }, { max: 0 }]) {
    const some = Array.from({ length: 50 }, (): Message => {
      time.nowMs += 50;
      return [`{"temperature":${Math.round(3_000 * random.next() - 1_500) / 10},"n":${messages.length}}`, time.nowMs];
    });
    messages.push(...some);
    live.push(...decode(...some).fields);
    await settings.change([['home/d', 'temperature', change]]);
  }
  expect(calls.general).toBeLessThan(10);
  expect(new Set(live.map((fields) => Object.keys(fields).join())).size).toBe(3);
  expect(pipeline(settings, { isTracing: true }).decode(...messages).fields).toEqual(live);
  expect(pipeline(settings).decode(...messages).fields).toEqual(live);
});

test('recognizes a retry without a timestamp across a change', async () => {
  const { decode, counts } = await siteWith({ temperature: PROBE });
  const payload = '{"boot":"k","seq":1,"temperature":-127,"x":null}';
  decode([payload, NOW_MS]);
  decode([payload, LATER_MS]);
  expect(counts).toMatchObject({ stored: 1, duplicates: 1 });
});

test("uses the corrected receive time after a step of the broker's clock", async () => {
  const { settings } = await siteWith({ temperature: PROBE });
  const eras = [{ run: 'r', tag: 1, fromMs: 0, earliestMs: 0, offsetsMs: [LATER_MS], isOpen: true }];
  expect(pipeline(settings, { eras }).decode(['{"temperature":21.7}', 5]).fields[0]).toMatchObject({ temperature: 21 });
});

test('keeps a calibrated humidity within 0 to 100%, without disguising a faulty one', async () => {
  const { decode } = await siteWith({ humidity: { offset: 3 }, humidity_2: { offset: -3 } });
  const { fields } = decode(
    ...[1, 99, 6_553.5].map((raw): Message => [`{"humidity":${raw},"humidity_2":${raw}}`, LATER_MS]),
  );
  expect(fields.map((each) => [each['humidity'], each['humidity_2']])).toEqual([
    [4, 0],
    [100, 96],
    [undefined, undefined],
  ]);
});

test('an absolute humidity may exceed 100', async () => {
  const { decode } = await siteWith({ absolute_humidity: { scale: 1_000 } });
  expect(decode(['{"absolute_humidity":9.5}', LATER_MS]).fields[0]).toMatchObject({ absolute_humidity: 9_500 });
});

test.each([
  [{ offset: 1 }, undefined],
  [{ scale: 0.1 }, -12.7],
  [{ min: -200 }, -127],
])('with %j, a planned -127 is %s', async (temperature, value) => {
  const { decode, calls } = await siteWith({ temperature });
  const { fields } = decode(...[4, 5, -127, 6].map((raw): Message => [`{"temperature":${raw}}`, LATER_MS]));
  expect([fields[2]?.['temperature'], calls.general]).toEqual([value, 2]);
});

test('a plan does not store the marker in °F', async () => {
  const { decode, calls } = await siteWith({});
  const { fields } = decode(
    ...[50, 50, -196.6, 50].map(
      (raw): Message => [`{"DS18B20":{"Temperature":${raw}},"TempUnit":"F"}`, LATER_MS, 'tele/d/SENSOR'],
    ),
  );
  // The first message declares the unit, the second creates the plan, and the marker bypasses it.
  expect([fields.map((each) => each['temperature']), calls.general]).toEqual([[10, 10, undefined, 10], 3]);
});
