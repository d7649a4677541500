import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decoder, NOW_MS } from './support.ts';

const STATE = 'mesh/v1/home/d/state';
const [A, B] = [NOW_MS / 1_000 - 120, NOW_MS / 1_000 - 60];

function read(topic: string, payload: unknown, options: object = {}): unknown[] {
  const decode = decoder({ rules: [{ topic: 'logger', format: 'json', device: 'd', ...options }] });
  return decode(topic, payload).map(({ reading }) => [reading?.tsMs && reading.tsMs / 1_000, reading?.metrics]);
}

// biome-ignore format: a table
it.each<[string, unknown]>([
  ['x', { history: [{ ts: A, x: 5 }, { ts: B, x: 10 }] }],
  ['x', { samples: [{ t: A, x: 5 }, { t: B, x: 10 }] }],
  ['x', { data: { log: [{ time: A, x: 5 }, { time: B, x: 10 }] } }],
  ['fridge.x', { fridge: [{ ts: A, x: 5 }, { ts: B, x: 10 }] }],
  ['x', { x: [{ ts: A, value: 5 }, { ts: B, value: 10 }] }],
  ['x', { x: [[A, 5], [B, 10]] }],
  ['x', { time: [A, B], x: [5, 10] }],
  ['temperature', { temperature: [{ t: A, v: 41, unit: 'F' }, { t: B, v: 50, unit: 'F' }] }],
  ['temperature', { temperature: { unit: 'F', values: [[A, 41], [B, 50]] } }],
  ['temperature', { unit: 'F', readings: [{ ts: A, temperature: 41 }, { ts: B, temperature: 50 }] }],
  ['temperature', { unit: 'F', data: { time: [A, B], temperature: [41, 50] } }],
  ['hourly.temperature', { hourly_units: { temperature: '°F' }, hourly: { time: [A, B], temperature: [41, 50] } }],
  ['hourly.temperature', { hourly_units: { temperature: '°F' }, hourly: [{ ts: A, temperature: 41 }, { ts: B, temperature: 50 }] }],
])('reads %s from %j', (name, payload) => {
  for (const topic of [STATE, 'logger'])
    expect(read(topic, payload).slice(0, 2)).toMatchObject([[A, { [name]: 5 }], [B, { [name]: 10 }]]);
});

// biome-ignore format: a table
it.each([
  { forecast: [{ ts: B, x: 1 }, { ts: B + 7_200, x: 2 }] },
  { phases: [{ ts: A, x: 1 }, { ts: A, x: 2 }] },
  { phases: [{ ts: A, x: 1 }, { ts: A, x: 2 }, { ts: B, x: 3 }, { ts: B, x: 4 }] },
  { plan: [{ ts: B, x: 1 }, { ts: B + 7_200, x: 2 }, { ts: B + 9_000, x: 3 }] },
  { parts: [{ ts: B, y: 1 }, { x: 2, z: 3 }] },
  { steps: [{ t: 21, x: 1 }, { t: 22, x: 2 }] },
])('keeps the indexes of %j', (payload) => {
  expect(read(STATE, payload)).toMatchObject([[undefined, { [`${Object.keys(payload)}.1.x`]: 2 }]]);
});

it('does not take the timestamps of different sensors for a series', () => {
  const probes = [1, 2].map((id) => ({ id, ts: 1_767_225_480 + id, x: id }));
  expect(read(STATE, { probes })).toMatchObject([[undefined, { 'probes.id1.x': 1, 'probes.id2.x': 2 }]]);
});

it('keeps a list that a rule addresses, and names the device from beside the list', () => {
  const payload = { id: 'a', log: [{ ts: A, x: 1 }] };
  expect(read('logger', payload, { pick: ['log.0.x'] })).toEqual([[undefined, { 'log.0.x': 1 }]]);
  expect(read('logger', payload, { device: '{id}' })).toEqual([[A, { x: 1 }]]);
});

it('stores every sample at its time, and the other fields once', async () => {
  const property = fc.property(fc.uniqueArray(fc.nat(1e6), { minLength: 1 }), (ages) => {
    const log = ages.map((x) => ({ ts: B - x, x }));
    expect(read(STATE, { log, battery: 80 })).toEqual([
      ...log.toSorted((a, b) => a.ts - b.ts).map(({ ts, x }) => [ts, { x }]),
      [undefined, { battery: 80 }],
    ]);
  });
  await fc.assert(property, { seed: 1 });
});

// biome-ignore format: a table
it.each<[string, string[], number[], object]>([
  ['load/load', ['shortterm', 'midterm', 'longterm'], [1, 2, 3], { 'load.shortterm': 1, 'load.midterm': 2, 'load.longterm': 3 }],
  ['interface-eth0/if_octets', ['rx', 'tx'], [1, 2], { 'interface-eth0.if_octets.rx': 1, 'interface-eth0.if_octets.tx': 2 }],
  ['sensors-a/temperature-t1', ['value'], [12.5], { 'sensors-a.t1.temperature': 12.5 }],
  ['memory/memory-used', ['value'], [7], { 'memory.used': 7 }],
])("names collectd's %s alike over MQTT and in JSON", (path, dsnames, values, metrics) => {
  const [[plugin, plugin_instance = ''] = [], [type, type_instance = ''] = []] = path.split('/').map((each) => each.split('-'));
  const json = [{ values, dsnames, time: A, interval: 10, host: 'd', plugin, plugin_instance, type, type_instance }];
  expect(read(`collectd/d/${path}`, `${A}.000:${values.join(':')}\0`)).toEqual([[A, metrics]]);
  for (const topic of [STATE, 'logger']) expect(read(topic, json)).toEqual([[A, metrics]]);
});

it("reads collectd's value on a metric's topic and through a rule", () => {
  const payload = `${A}.500:12.5\0`;
  expect(read('mesh/v1/home/d/x', payload)).toEqual([[A + 0.5, { x: 12.5 }]]);
  expect(read('logger', payload, { format: 'value', metric: 'x' })).toEqual([[A + 0.5, { x: 12.5 }]]);
});

it.each(['history', 'readings'])('identifies the samples in %s by time, and takes them for the past', (key) => {
  const decode = decoder({ rules: [{ topic: 'logger', format: 'json', device: 'd' }] });
  for (const topic of [STATE, 'logger'])
    expect(decode(topic, { x: 3, [key]: [B, A].map((ts) => ({ ts, x: 9 })) })).toMatchObject([
      ...[A, B].map((ts) => ({ reading: { tsMs: ts * 1_000, isKeyedByTime: true, timing: 'history' } })),
      { reading: { metrics: { x: 3 } } },
    ]);
});

it('joins lists that share their times, and takes the newest sample for the present', () => {
  const list = [B, A].map((ts) => [ts, 1]);
  const updates = decoder()(STATE, { x: list, y: list, battery: 80 });
  expect(updates.map(({ reading }) => [reading?.metrics, reading?.timing])).toEqual([
    [{ x: 1, y: 1 }, 'history'],
    [{ x: 1, y: 1 }, undefined],
    [{ battery: 80 }, undefined],
  ]);
});

it.each([1, 1_000])('stores a present value once if the list has it too, with %d time units a second', (scale) => {
  const history = [A, B].map((ts, x) => ({ ts: ts * scale, x }));
  expect(decoder()(STATE, { ...history[1], battery: 80, history }).map(({ reading }) => reading)).toMatchObject([
    { metrics: { x: 0 }, timing: 'history' },
    { metrics: { x: 1, battery: 80 }, isKeyedByTime: true },
  ]);
});

it("leaves collectd's topic to the discovery message that announces it", () => {
  const [decode, stat_t] = [decoder(), 'collectd/nas/load/load'];
  decode('homeassistant/sensor/nas/busy/config', { stat_t, val_tpl: "{{ value.split(':')[1] | float }}" });
  expect(decode(stat_t, `${A}.000:1:2:3`)).toMatchObject([{ reading: { metrics: { busy: 1 } } }]);
});

it('applies a table of units to the object that it names', () => {
  const payload = {
    now_units: { temperature: '°F', t_2m: '°F', humidity: 'x' },
    now: { temperature: 41, t_2m: 41, humidity: 9 },
  };
  expect(decoder()(STATE, payload)[0]?.reading).toMatchObject({
    metrics: { 'now.temperature': 5, 'now.humidity': 9 },
    units: { 'now.t_2m': '°F' },
  });
});

it.each([0, null, undefined, 'never', 2 ** 32 - 1, A])(
  'loses only the sample with the time %s, and reports it',
  (bad) => {
    const decode = decoder({ rules: [{ topic: 'logger', format: 'json', device: 'd' }] });
    for (const topic of [STATE, 'logger']) {
      const readings = decode(topic, { log: [bad, A, B].map((ts, x) => ({ ts, x })) }).map(({ reading }) => reading);
      expect(readings.map((each) => each?.metrics)).toEqual([{ x: 1 }, { x: 2 }]);
      expect(readings.flatMap((each) => each?.issues ?? [])).toMatchObject([{ field: 'log' }]);
    }
  },
);

it('takes the last sample of a log whose samples share one second', () => {
  expect(read(STATE, { log: [30, 31].map((x) => ({ ts: B, x })) })).toEqual([[B, { x: 31 }]]);
});
