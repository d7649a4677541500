import { spawnSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { METRICS, rolesOf } from '../../../../core/protocol/index.ts';
import { UNKNOWN_PACE } from '../../../../core/protocol/liveness/index.ts';
import { DeviceLimits, leastLimitMs } from '../../../../gateway/devices/live-state/limits.ts';
import { type PageSource, readingsPage } from '../../../../gateway/features/prometheus/page.ts';
import { describeWithPeers } from '../../../support/peers.ts';

type Entry = PageSource['devices'] extends Iterable<infer Each> ? Each : never;

function entry(metrics: Entry['metrics'], more: Partial<Entry> = {}, arrivals = []): Entry {
  const known = { availability: undefined, meta: undefined };
  const device = { site: 'home', device: 'd', lastSeenMs: 1_500, metrics, roles: rolesOf(metrics), ...known, ...more };
  return {
    ...device,
    leastLimitMs: leastLimitMs(arrivals, device),
    limits: () => new DeviceLimits(device, arrivals, undefined),
  };
}
const pageOf = async (devices: Entry[], more: Partial<PageSource> = {}): Promise<string> =>
  Buffer.concat(await readingsPage({ devices, nowMs: 2_000, ...more })).toString();
const samplesIn = (page: string): string[] => page.match(/^lattice_sensor_.*/gm) ?? [];

it('keeps the `_total` series of a declared net meter until the user sets its kind', async () => {
  const names = async (more: Partial<Entry> = {}) =>
    (await pageOf([entry({ energy: 1 }, { roles: {}, kinds: { energy: 'net' }, ...more })])).match(
      /^lattice_sensor_\w+/gm,
    );
  expect(await names()).toEqual(['lattice_sensor_energy_joules', 'lattice_sensor_energy_joules_total']);
  expect(await names({ settings: { energy: { kind: 'net' } } })).toEqual(['lattice_sensor_energy_joules']);
});

it.each([
  ['temperature', -18.5, undefined, 'temperature_celsius', '', -18.5],
  ['humidity', 57, undefined, 'humidity_ratio', '', 0.57],
  ['pressure', 1013.25, undefined, 'pressure_pascals', '', 101_325],
  ['co2', 800, undefined, 'co2_ratio', '', 0.0008],
  ['tvoc', 250, undefined, 'tvoc_ratio', '', 2.5e-7],
  ['energy', 81_250.123, undefined, 'energy_joules_total', '', 292_500_442_800],
  ['energy_total', 2, 'Wh', 'energy_joules_total', '', 7_200],
  ['rain', 2, undefined, 'rain_meters_total', '', 0.002],
  ['rain_rate', 3.6, undefined, 'rain_rate_meters_per_second', '', 1e-6],
  ['fan_speed', 1_200, undefined, 'fan_speed_hertz', '', 20],
  ['power_2', 60, undefined, 'power_watts', '', 60],
  ['oven', 212, '°F', 'oven_celsius', '', 100],
  ['colour', 2_700, 'K', 'colour_kelvin', '', 2_700],
  ['snr', 7, 'dB', 'snr_decibels', '', 7],
  ['runtime_hours', 2, 'h', 'runtimehours_seconds', '', 7_200],
  ['acidity', 6.5, 'pH', 'acidity', ',unit="pH"', 6.5],
  ['packet_count', 3, undefined, 'packet_count_value', '', 3],
  ['doorOpen', true, undefined, 'door_open', '', 1],
  ['mode', 'a "b"\\\n', undefined, 'mode_info', ',value="a \\"b\\"\\\\\\n"', 1],
])('exports %s', async (metric, value, unit, name, labels, expected) => {
  const page = await pageOf([
    entry({ [metric]: value }, { location: 'Shed', ...(unit && { units: { [metric]: unit } }) }),
  ]);
  expect(samplesIn(page)).toEqual([
    `lattice_sensor_${name}{site="home",device="d",location="Shed",metric="${metric}"${labels}} ${expected}`,
  ]);
});

it('leaves out unavailable and expired values, and keeps the last-seen time', async () => {
  const every = (intervalMs) => ({ ...UNKNOWN_PACE, intervalMs, isPeriodic: true });
  const devices = [
    entry({ a: 1, slow: 2, dead: 3, gone: null, door: true }, {}, [
      { metrics: ['a'], pace: every(60_000) },
      { metrics: ['slow'], pace: every(600_000), seenMs: -2_000_000 },
      { metrics: ['dead'], pace: every(60_000), seenMs: -300_000 },
      { metrics: ['door'], pace: UNKNOWN_PACE, seenMs: -1e9 },
    ]),
  ];
  const metricsAt = async (nowMs: number, maxAgeMs?: number) =>
    (await pageOf(devices, { nowMs, maxAgeMs })).match(/(?<=metric=")\w+/g);
  expect(await metricsAt(100_000)).toEqual(['a', 'door', 'slow']);
  expect(await metricsAt(100_001)).toEqual(['a', 'door']);
  expect(await metricsAt(211_500)).toEqual(['a', 'door']);
  expect(await metricsAt(211_501)).toBeNull();
  expect(await metricsAt(211_501, 300_000)).toEqual(['a', 'door']);
  expect(await pageOf(devices, { nowMs: 1e9 })).toContain('last_seen_timestamp_seconds{site="home",device="d"} 1.5\n');
});

it('lets other work run while it builds a large page', async () => {
  let turns = 0;
  let isDone = false;
  const count = (): void => {
    turns++;
    if (!isDone) setImmediate(count);
  };
  count();
  const page = await pageOf(Array.from({ length: 2_000 }, (_, at) => entry({ a: at, b: 1 }, { device: `d${at}` })));
  isDone = true;
  expect(turns).toBeGreaterThanOrEqual(8);
  expect(new Set(samplesIn(page)).size).toBe(4_000);
});

describeWithPeers('promtool', ['promtool'], () => {
  it('accepts every known metric, and awkward names, units and labels', async () => {
    const words =
      'm s ms b d kilo bits hours milli volts total count sum bucket counter gauge info celsius le Ä 温度 1 x'.split(
        ' ',
      );
    const names = fc.array(
      fc.tuple(fc.constantFrom(...words, ...Object.keys(METRICS)), fc.constantFrom('_', '.', '', ' ', ':')),
      {
        minLength: 1,
        maxLength: 3,
      },
    );
    const text = fc.string({ unit: fc.constantFrom(...'"\\\n\r\0\t{},=# é😀a', '\ud800') });
    const metric = fc.tuple(
      names.map((parts) => parts.flat().slice(0, -1).join('')),
      fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), fc.boolean(), text),
      fc.oneof(fc.constantFrom('', 'kWh', '°F', '%', 'L', 'ms', 'constructor'), text),
      fc.boolean(),
    );
    const devices = (await fc.sample(fc.tuple(fc.array(metric, { minLength: 10 }), text), 150)).map(
      ([metrics, location], at) =>
        entry(Object.fromEntries(metrics), {
          device: `d${at}`,
          location,
          label: location,
          availability: 'online',
          units: Object.fromEntries(metrics.map(([name, , unit]) => [name, unit])),
          roles: Object.fromEntries(metrics.filter((each) => each[3]).map(([name]) => [name, 'counter'])),
        }),
    );
    const known = entry(
      Object.fromEntries([...Object.keys(METRICS), '__proto__', 'constructor'].map((name) => [name, 1])),
    );
    expect(await pageOf([known]), 'every known unit has a base unit').not.toContain('unit=');
    const input = await pageOf([known, ...devices]);
    const { status, stderr } = spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    const series = samplesIn(input).map((line) => line.replace(/ \S+$/, ''));
    expect(new Set(series).size).toBe(series.length);
    expect(series.length).toBeGreaterThan(1_000);
  });
});
