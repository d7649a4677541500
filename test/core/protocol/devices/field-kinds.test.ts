import { expect, it } from 'vitest';
import { issuesWithRanges, rolesOf } from '../../../../core/protocol/index.ts';
import { fieldsOf, readingOf } from '../payload/support.ts';

it.each([
  ['{"pressure":100150,"temperature":5}', ['pressure']],
  ['{"pressure":99.7,"power_factor":97}', ['pressure', 'power_factor']],
  ['{"in":{"humidity":4850},"temperature_2":6553.5}', ['temperature_2', 'in.humidity']],
  ['{"pressure":"2.5 bar","temperature":1200,"humidity":100.4,"level":1e9}', []],
])('finds the values of %s that are out of range', (payload, fields) => {
  expect((issuesWithRanges(readingOf(payload)) ?? []).map(({ field }) => field)).toEqual(fields);
});

it('marks diagnostics, counters and states, unless the device declares otherwise', () => {
  const diagnostics = ['Heap', 'linkquality', 'device_temperature', 'Wifi.Channel', 'MqttCount', 'battery'];
  const counters = ['energy', 'energy_2', 'COUNTER.C1', 'rain'];
  const measurements = ['temperature', 'DS18B20.temperature', 'rain_rate', 'power', 'payload', 'constructor'];
  const values = Object.fromEntries([...diagnostics, ...counters, ...measurements].map((name) => [name, 1]));
  expect(rolesOf({ ...values, relay: true, mode: 'heat', gas: 1 }, { gas: 'counter' })).toEqual({
    ...Object.fromEntries(diagnostics.map((name) => [name, 'diagnostic'])),
    ...Object.fromEntries(counters.map((name) => [name, 'counter'])),
    relay: 'state',
    mode: 'state',
    gas: 'counter',
  });
});

it.each<[string, string, object]>([
  ['state', '{"a":9007199254740991,"b": -9007199254740993}', { a: 9007199254740991, b_text: '-9007199254740993' }],
  ['state', '{a:[18446744073709551615],b:1e21}', { 'a.0_text': '18446744073709551615', b: 1e21 }],
  ['state', '{"power":9007199254740993,"t":0.30000000000000004}', { power_text: '9007199254740993', t: 0.1 + 0.2 }],
  ['n', '-9007199254740993', { n_text: '-9007199254740993' }],
])('rounds no integer on %s in %s', (topic, payload, fields) => {
  expect(fieldsOf(payload, `d1/${topic}`)).toEqual([fields]);
});

it('still reads a timestamp in nanoseconds', () => {
  expect(readingOf('{"ts":1799999940123456789,"t":1}').tsMs).toBe(1_799_999_940_123);
});

it('gives one name the role that suits each value', () => {
  const roles = [true, 1, 'a', 1].map((value) => rolesOf({ pulses: value, rssi: value, valve: value }));
  const ofNumbers = { pulses: 'counter', rssi: 'diagnostic' };
  const ofOthers = { pulses: 'state', rssi: 'diagnostic', valve: 'state' };
  expect(roles).toEqual([ofOthers, ofNumbers, ofOthers, ofNumbers]);
});
