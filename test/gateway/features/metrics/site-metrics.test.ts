import { expect, test } from 'vitest';
import { METRIC_SETTINGS, type SetRequest } from '../../../../core/operations/metrics.ts';
import { discoveryMessages, type ShadowDocument } from '../../../../core/protocol/index.ts';
import { assertReadsCalibration, withWarning } from '../../../../gateway/api/shadow-calibration.ts';
import { SharedDevices } from '../../../../gateway/devices/live-state/devices.ts';
import type { DeviceEntry } from '../../../../gateway/devices/registry/index.ts';
import { SiteMetrics } from '../../../../gateway/features/metrics/site-metrics.ts';
import { folder, gateway } from '../../cluster/crdt/gateways.ts';
import { settingsOf } from '../../metrics/site.ts';

const LEAVES = { 'm.temperature': 21.7, 'm.level': 5, 'm.flow': 2, 'u.flow': 'L/min', 'm.door': true, 'm.mode': 'eco' };

async function site() {
  const shared = await gateway('a', await folder());
  for (const [leaf, value] of Object.entries(LEAVES))
    shared.write({ collection: 'device', key: 'home/cellar', leaf: `=${leaf}` }, value);
  const settings = settingsOf(shared);
  const devices = new SharedDevices(shared.state, { refresh: () => {}, unsaved: () => undefined }, settings);
  const metrics = new SiteMetrics({
    site: 'home',
    settings,
    device: (name) => devices.get('home', name),
    devices: () => [...devices.entries()],
    statedUnit: (device, metric) => devices.statedUnit('home', device, metric),
    storedFields: async (device) => new Map(device === 'utility' ? [['energy', true]] : []),
  });
  const set = async (body: SetRequest, device = 'cellar') =>
    metrics.set(device, METRIC_SETTINGS.set.body.parse(body), (change) => change());
  return { metrics, set };
}

test('refuses a change that cannot be meant, and names the cause', async () => {
  const { set } = await site();
  await set({ metric: 'level', max: 10 });
  const refusals: [SetRequest, RegExp][] = [
    [{ metric: 'temprature', offset: 1 }, /no metric named temprature. Did you mean temperature\?/],
    [{ metric: '__proto__', offset: 1 }, /Known: door, flow, level, mode, temperature\./],
    [{ metric: 'level' }, /at least one option/],
    [{ metric: 'level', min: 11 }, /minimum, 11, is above the maximum, 10/],
    [{ metric: 'level', scale: 0 }, /must not be 0/],
    [{ metric: 'level', offset: Number.NaN }, /expected number/],
    [{ metric: 'level', label: 'a\u001b[2J' }, /control characters/],
    [{ metric: 'door', offset: 1 }, /on or off, not a number/],
    [{ metric: 'mode', unit: 'V' }, /a text, not a number/],
    [{ metric: 'temperature', unit: '°F' }, /stored in °C.*--scale 0.555555555556 --offset -17.7777777778/],
  ];
  for (const [body, reason] of refusals) await expect(set(body)).rejects.toThrow(reason);
  await expect(set({ metric: 'level', offset: 1 }, 'Celar')).rejects.toThrow(/Did you mean cellar\?/);
});

test.each([
  ['total', 'counter', 'total_increasing'],
  ['daily', 'counter', 'total_increasing'],
  ['net', undefined, 'total'],
  ['amount', undefined, undefined],
  ['measurement', undefined, 'measurement'],
] as const)('the kind %s replaces --counter, in the entry and in Home Assistant', async (kind, role, stateClass) => {
  const { set, metrics } = await site();
  await set({ metric: 'level', counter: true });
  expect((await set({ metric: 'level', kind })).settings).toEqual({ kind });
  const entry = metrics.entry('cellar');
  expect([entry.kinds, entry.roles?.['level']]).toEqual([{ level: kind }, role]);
  const input = { ...entry, metrics: { level: 5 }, hasAvailability: false, softwareVersion: '1' };
  expect(/"stat_cla":"(\w+)"/.exec(JSON.stringify(discoveryMessages(input, 'home-assistant')))?.[1]).toBe(stateClass);
  expect((await set({ metric: 'level', counter: false })).settings).toEqual({ counter: false });
});

test('sets, lists and clears the kind of a metric that was only imported', async () => {
  const { set, metrics } = await site();
  await expect(set({ metric: 'energi', kind: 'amount' }, 'utility')).rejects.toThrow(/Did you mean energy/);
  await set({ metric: 'energy', kind: 'amount' }, 'utility');
  expect(metrics.list('utility')).toMatchObject([{ metric: 'energy', settings: { kind: 'amount' } }]);
  await set({ metric: 'energy', kind: null }, 'utility');
  expect(metrics.list().filter(({ device }) => device === 'utility')).toEqual([]);
});

test('shows labels, units and counters in the device entry and in Home Assistant', async () => {
  const { set, metrics } = await site();
  await set({ metric: 'temperature', label: 'Cold room', unit: 'C' });
  await set({ metric: 'door', label: 'Front door' });
  expect(await set({ metric: 'level', unit: 'cm', counter: true })).toMatchObject({ value: 5, raw: 5, unit: 'cm' });
  expect((await set({ metric: 'level', scale: 0.1 })).unit).toBeUndefined();
  const entry = metrics.entry('cellar');
  expect(entry.units).toEqual({ flow: 'L/min', level: 'cm' });
  expect(entry.roles?.['level']).toBe('counter');
  const device = { ...entry, metrics: { temperature: 1, level: 1, door: true }, hasAvailability: false };
  expect(discoveryMessages({ ...device, softwareVersion: '1' }, 'home-assistant')[0]?.payload['cmps']).toMatchObject({
    temperature: { name: 'Cold room', unit_of_meas: '°C' },
    level: { unit_of_meas: 'cm', stat_cla: 'total_increasing' },
    door: { name: 'Front door' },
  });
});

test('points from a calibration in the shadow to metric set, unless the device applies it', async () => {
  const entry = (await site()).metrics.entry('cellar');
  const desired = { calibration: { temperature: { offset: -1 } } };
  const tasmota = { ...entry, input: 'tasmota' };
  expect(() => assertReadsCalibration(tasmota, desired, undefined)).toThrow(/lattice metric set cellar/);
  expect(() => assertReadsCalibration(tasmota, { calibration: null }, undefined)).not.toThrow();
  expect(() => assertReadsCalibration(entry, desired, undefined)).not.toThrow();
  const warningOf = (state: ShadowDocument['state'], of: DeviceEntry) =>
    withWarning({ state, metadata: {}, version: 1, timestamp: 0 }, 'cellar', of).warning;
  expect(warningOf({ desired }, entry)).toMatch(/lattice metric set cellar/);
  expect(warningOf({ desired, reported: desired }, entry)).toBeUndefined();
  const shim = { ...entry, meta: { name: 'pi', manufacturer: 'lattice-shim', model: '', source: 'sensor' as const } };
  expect(warningOf({ desired }, shim)).toBeUndefined();
});

test('warns that an older shim keeps a deleted setting', async () => {
  const entry = (await site()).metrics.entry('cellar');
  const calibration = { temperature: { offset: -1, scale: 2 } };
  const warningOf = (software: string, desired: NonNullable<ShadowDocument['state']['desired']>) => {
    const meta = { name: 'pi', manufacturer: 'lattice-shim', model: '', source: 'sensor' as const, software };
    const state = { desired, reported: { calibration, update: { version: 1 } } };
    return withWarning({ state, metadata: {}, version: 2, timestamp: 0 }, 'pi', { ...entry, meta }).warning;
  };
  expect(warningOf('0.3.0', {})).toMatch(/keeps a deleted setting.*reported calibration\./);
  expect(warningOf('0.3.0', { calibration: { temperature: { scale: 2 } } })).toMatch(/calibration/);
  expect(warningOf('0.3.0', { calibration })).toBeUndefined();
  expect(warningOf('0.4.0', {})).toBeUndefined();
});

test("corrects a device's unit, and says that stored values are not converted", async () => {
  const { set } = await site();
  expect((await set({ metric: 'flow', unit: 'l/min' })).warnings).toEqual([]);
  expect(await set({ metric: 'flow', unit: 'L/h' })).toMatchObject({
    unit: 'L/h',
    warnings: [expect.stringMatching(/L\/min.*not converted/)],
  });
});
