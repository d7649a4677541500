import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Access, Declarations, volatileStore } from '../../../core/inputs/declarations.ts';
import { createInputs, type DeclarationStore, inputsSchema } from '../../../core/inputs/index.ts';
import { decodeMessage, type NormalReading } from '../../../core/protocol/index.ts';
import { cases } from '../../support/tier.ts';
import { NOW_MS } from './support.ts';

/** A site in which the device already has the `stored` fields. */
function site({ stored = [] as string[], rules = [] as object[], store = volatileStore() } = {}) {
  store.changedMs ??= (_device, name) => (stored.includes(name) ? NOW_MS : undefined);
  const inputs = createInputs(inputsSchema.parse({ rules }), store);
  let receivedMs = NOW_MS;
  return (topic: string, json: unknown, more = {}): NormalReading => {
    const message = { topic, payload: Buffer.from(JSON.stringify(json)), account: '', receivedMs: receivedMs++ };
    return decodeMessage({ ...message, ...more }, { site: 'home', timeZone: 'UTC', inputs })[0]!.reading!;
  };
}

const SENSOR = 'tele/a/SENSOR';

test('continues the series that 0.2.0 stored, whichever sensors report first', () => {
  const decode = site({ stored: ['ANALOG.temperature', 'DS18B20.temperature', 'temperature', 'ActivePower'] });
  expect(decode(SENSOR, { ANALOG: { Temperature: 1 } }).metrics).toEqual({ 'ANALOG.temperature': 1 });
  expect(decode(SENSOR, { DS18B20: { Id: 'A', Temperature: 2 } }).metrics).toEqual({ 'DS18B20.temperature': 2 });
  expect(decode(SENSOR, { ZbReceived: { '0x1': { ActivePower: 3 } } }).metrics).toEqual({ ActivePower: 3 });
});

test("continues the series of a metering chip's temperature", () => {
  const decode = site({ stored: ['BL09XX.temperature'] });
  expect(decode(SENSOR, { BL09XX: { Temperature: 41 } }).metrics).toEqual({ 'BL09XX.temperature': 41 });
});

test('reports nothing about values that are named after their topics, however many', () => {
  const decode = site({ rules: [{ topic: 'N/{device}/#' }] });
  const readings = Array.from({ length: 520 }, (_, nth) => decode(`N/a/t${nth}`, { value: nth }));
  expect(readings.at(-1)?.metrics).toEqual({ t519: 519 });
  expect(readings.flatMap(({ issues = [] }) => issues)).toEqual([]);
});

test('reports a missing probe for a day', () => {
  const decode = site({ stored: ['DS18B20-1.temperature', 'DS18B20-2.temperature'] });
  const second = { 'DS18B20-2': { Id: 'B', Temperature: 2 } };
  expect(decode(SENSOR, { 'DS18B20-1': { Id: 'A', Temperature: 1 }, ...second }).issues).toBeUndefined();
  expect(decode(SENSOR, second).issues).toMatchObject([{ field: 'DS18B20-1.temperature' }]);
  expect(decode(SENSOR, second, { receivedMs: NOW_MS + 86_400_000 }).issues).toBeUndefined();
});

test('continues the short name if 0.2.0 has used only that for days', () => {
  const changedMs = (_device: string, name: string) => (name === 'temperature' ? NOW_MS : NOW_MS - 2 * 86_400_000);
  const decode = site({ store: { ...volatileStore(), changedMs } });
  expect(decode(SENSOR, { AM2301: { Temperature: 1 } }).metrics).toEqual({ temperature: 1 });
});

test('gives each probe one field of its own, however Tasmota numbers them', async () => {
  const subsets = fc.array(fc.subarray([1, 2, 3, 4], { minLength: 1 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.subarray([1, 2, 3, 4], { minLength: 2 }), subsets, (first, later) => {
      const decode = site();
      const pairs = [first, ...later].flatMap((probes) => {
        const keyOf = (at: number) => (probes.length > 1 ? `DS18B20-${at + 1}` : 'DS18B20');
        const json = Object.fromEntries(probes.map((nth, at) => [keyOf(at), { Id: `0${nth}`, Temperature: nth }]));
        const { metrics } = decode(SENSOR, json);
        expect(Object.values(metrics)).toEqual(probes);
        return Object.entries(metrics);
      });
      const counts = [pairs.map(String), pairs.map(([name]) => name), pairs.map(([, nth]) => nth)];
      expect(new Set(counts.map((list) => new Set<unknown>(list).size)).size).toBe(1);
    }),
    { seed: 1 },
  );
});

test('gives a replaced probe its field back, and replays the time between as it was', () => {
  const decode = site();
  const probe = (Id: string) => ({ Id, Temperature: Id.charCodeAt(0) });
  decode(SENSOR, { DS18B20: probe('A') });
  expect(decode(SENSOR, { DS18B20: probe('B') }).metrics).toEqual({ temperature: 66 });
  const both = decode(SENSOR, { 'DS18B20-1': probe('A'), 'DS18B20-2': probe('B') });
  expect(both.metrics).toEqual({ temperature: 65, 'DS18B20-2.temperature': 66 });
  expect(decode(SENSOR, { DS18B20: probe('B') }).metrics).toEqual({ 'DS18B20-2.temperature': 66 });
  expect(decode(SENSOR, { DS18B20: probe('B') }, { receivedMs: NOW_MS + 1 }).metrics).toEqual({ temperature: 66 });
});

test('stores a reading under its full name, with an issue, if the store is full', () => {
  const set = (): never => {
    throw new Error('full');
  };
  const reading = site({ store: { ...volatileStore(), set } })(SENSOR, { AM2301: { Temperature: 1 } });
  expect(reading).toMatchObject({ metrics: { 'AM2301.temperature': 1 }, issues: [{ field: 'AM2301.temperature' }] });
});

test('keeps no state for a trial, or for fields that cannot compete', () => {
  const store = volatileStore();
  const decode = site({ store });
  decode(SENSOR, { AM2301: { Temperature: 1 } }, { isTrial: true });
  decode('tele/a/STATE', { UptimeSec: 1, POWER: 'ON' });
  decode('shellies/s/sensor/temperature', 1);
  expect(store.revision).toBe(0);
});

test("marks Tasmota's diagnostics", () => {
  const { roles } = site()('tele/a/STATE', { Heap: 25, POWER: 'ON', Dimmer: 4, Wifi: { RSSI: 80 } });
  expect(roles).toMatchObject({ Heap: 'diagnostic', 'Wifi.RSSI': 'diagnostic' });
  expect(roles).not.toHaveProperty('Dimmer');
});

test.each<[string, object, string[], [string, unknown][], string[]]>([
  [
    '#',
    { topic: 'N/{device}/#' },
    [],
    [
      ['N/a/Dc/Soc', { value: 1 }],
      ['N/a/Ac/Power', { value: 1 }],
    ],
    ['Dc.Soc', 'Ac.Power'],
  ],
  [
    '+',
    { topic: 'N/{device}/+/x', format: 'value' },
    [],
    [
      ['N/a/in/x', 1],
      ['N/a/out/x', 1],
    ],
    ['in', 'out'],
  ],
  [
    'a stored `value`',
    { topic: 'N/{device}/#' },
    ['value'],
    [
      ['N/a/b', { value: 1 }],
      ['N/a/c', { value: 1 }],
    ],
    ['value', 'c'],
  ],
  [
    'named fields',
    { topic: 'N/{device}/#' },
    [],
    [
      ['N/a', { t: 1 }],
      ['N/a/out', { t: 1 }],
      ['N/a', { t: 1 }],
    ],
    ['t', 'out.t', 't'],
  ],
  [
    '`metric`',
    { topic: 'N/{device}/#', metric: 'm' },
    [],
    [
      ['N/a/b', { value: 1 }],
      ['N/a/c', { value: 1 }],
    ],
    ['m', 'c.m'],
  ],
  [
    '`metric` and a level that does not matter',
    { topic: 'N/{device}/+', metric: 'm' },
    [],
    [
      ['N/a/b', { value: 1 }],
      ['N/a/c', { value: 1 }],
    ],
    ['m', 'm'],
  ],
  [
    'equal renames',
    { topic: 'N/{device}', rename: { x: 't', y: 't' } },
    [],
    [
      ['N/a', { x: 1, y: 1 }],
      ['N/a', { y: 1 }],
    ],
    ['x', 'y', 'y'],
  ],
])('names the fields of a rule with %s', (_, rule, stored, messages, names) => {
  const decode = site({ rules: [rule], stored });
  expect(messages.flatMap(([topic, json]) => Object.keys(decode(topic, json).metrics))).toEqual(names);
});

const at = (store: DeclarationStore, receivedMs: number) =>
  new Declarations(new Access(store, { receivedMs }, false), 's');

test('shows a message the declarations of its receive time, also after any replay', async () => {
  const changes = fc.array(fc.constantFrom('a', 'b', undefined), { maxLength: 4 });
  await fc.assert(
    fc.property(changes, fc.nat(4), fc.constantFrom('old', undefined), (values, from, released) => {
      const store = volatileStore();
      // Seed the store as release 0.2.0 wrote it: a bare value without a history.
      store.set('s', 'unit', released);
      const timeline = [...values.entries()];
      for (const [nth, value] of [...timeline, ...timeline.slice(from)]) at(store, 10 * nth + 10).set('unit', value);
      const expected = [released, ...values].slice(values.length === 4 ? 1 : 0);
      const seen = [0, ...values].map((_, nth) => at(store, 10 * nth + 5).get('unit'));
      expect(seen.slice(-expected.length)).toEqual(expected);
      expect(store.get('s', 'unit')).toBe(expected.at(-1));
    }),
    { seed: 1, numRuns: cases(500) },
  );
});

test('keeps a declaration in force after the clock was set back', () => {
  const store = volatileStore();
  let nowMs = NOW_MS + 3_600_000;
  store.nowMs = () => nowMs;
  at(store, nowMs).set('unit', '°F');
  for (nowMs of [NOW_MS, NOW_MS + 3_599_999]) expect(at(store, nowMs).get('unit')).toBe('°F');
});

test('shows the declarations to a message from a clock that was corrected since', () => {
  const decode = site();
  decode('homie/5/h/$description', { nodes: { air: { properties: { temperature: { unit: '°F' } } } } });
  const from1970 = { receivedMs: 5_000, era: { offsetsMs: [NOW_MS] } };
  expect(decode('homie/5/h/air/temperature', 50, from1970).metrics).toEqual({ 'air.temperature': 10 });
});
