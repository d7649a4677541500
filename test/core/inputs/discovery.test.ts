import { expect, test } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { volatileStore } from '../../../core/inputs/declarations.ts';
import {
  createInputRouter,
  createInputs,
  discoveryFilters,
  explainMessage,
  inputsSchema,
} from '../../../core/inputs/index.ts';
import { decodeMessage } from '../../../core/protocol/index.ts';
import { createInputParts } from '../../../gateway/wiring/inputs.ts';
import { decoder, summary } from './support.ts';

function account(config: Parameters<typeof decoder>[0] = {}) {
  const decode = decoder(config);
  const send = (topic: string, payload: unknown, name = 'hub') => decode(topic, payload, { account: name });
  const announce = (entity: string, json: object) => send(`homeassistant/${entity}/config`, json);
  return { send, announce };
}

test('reads the name, roles and payloads that a device declares', () => {
  const { send, announce } = account();
  const shared = { stat_t: 'hub/data', dev: { ids: ['b1'] } };
  announce('sensor/n/starts', {
    ...shared,
    val_tpl: '{{value_json.s}}',
    stat_cla: 'total_increasing',
    dev: { ids: 'b1', name: 'Boiler' },
  });
  announce('sensor/n/free', { ...shared, val_tpl: '{{value_json.f}}', ent_cat: 'diagnostic', unit_of_meas: 'kB' });
  announce('switch/n/pump', { ...shared, val_tpl: '{{value_json.p}}', pl_on: 'go', stat_on: 0, stat_off: 1 });
  announce('number/n/limit', { ...shared, val_tpl: '{{value_json.l}}' });
  expect(send('hub/data', { s: 7, f: 'low', p: 0, l: '05' })).toMatchObject([
    {
      device: 'b1',
      meta: { name: 'Boiler' },
      reading: {
        metrics: { starts: 7, 'switch.pump': true, 'number.limit': 5 },
        roles: { starts: 'counter', free: 'diagnostic', 'switch.pump': 'state' },
        issues: [{ field: 'free' }],
      },
    },
  ]);
});

test("follows a device's availability, but not that of one value", () => {
  const { send, announce } = account();
  const avty = [
    { t: '~/data', val_tpl: "{{ 'online' if value_json.t > 0 else 'offline' }}" },
    { t: '~/status' },
    { t: '~/link', val_tpl: '{{ value_json.up }}', pl_avail: true, pl_not_avail: false },
  ];
  announce('sensor/d/t', { '~': 'hub', stat_t: '~/data', val_tpl: '{{ value_json.t }}', avty, avty_mode: 'all' });
  expect(send('hub/data', { t: 0 })[0]?.availability).toBeUndefined();
  const messages = [
    ['hub/status', 'offline'],
    ['hub/link', { up: true }],
    ['hub/status', 'online'],
  ] as const;
  expect(messages.flatMap(([topic, payload]) => summary(send(topic, payload)))).toEqual([
    ['d', 'offline'],
    ['d', 'offline'],
    ['d', 'online'],
  ]);
});

test("applies an account's discovery to its own messages only", () => {
  const { send, announce } = account();
  announce('sensor/d/t', { stat_t: 'other/t' });
  announce('sensor/d/u', { stat_t: 'other/sensor/u/state', unit_of_meas: '°F', dev_cla: 'temperature' });
  expect(send('other/t', 1, 'other')).toEqual([]);
  expect(send('homeassistant/sensor/d/t/config', '', 'other')).toEqual([]);
  expect(summary(send('other/sensor/u/state', 50, 'other'))).toEqual([['other', { u: 50 }]]);
  expect(summary(send('other/t', 1))).toEqual([['d', { t: 1 }]]);
});

test('follows an entity to another topic, and removes one component', () => {
  const { send, announce } = account();
  announce('device/d', { cmps: { a: { p: 'sensor', stat_t: 'x/a' }, b: { p: 'sensor', stat_t: 'x/b' } } });
  announce('device/d', { cmps: { a: { p: 'sensor', stat_t: 'x/c' }, b: { p: 'sensor' } } });
  expect(['x/a', 'x/b', 'x/c'].flatMap((topic) => summary(send(topic, 1)))).toEqual([['d', { a: 1 }]]);
});

test('skips topics that a rule reads or ignores, and a decoder that is off', () => {
  const rules = [
    { topic: 'x/ruled', format: 'value', device: 'r', metric: 'v' },
    { topic: 'x/ignored', format: 'ignore' },
  ] as const;
  const { send, announce } = account({ rules: [...rules], disabled: ['tasmota'] });
  const stored = ['x/ruled', 'x/ignored', 'tele/p/SENSOR'].flatMap((topic, at) => {
    announce(`sensor/d/e${at}`, { stat_t: topic });
    return summary(send(topic, 1));
  });
  expect(stored).toEqual([['r', { v: 1 }]]);
});

test('continues the field and scale that 0.2.0 stored for an ESPHome sensor with a custom prefix', () => {
  const store = Object.assign(volatileStore(), {
    changedMs: (_: string, name: string) => (name === 'outside' ? 0 : undefined),
  });
  const inputs = createInputs(inputsSchema.parse({}), store);
  const send = (topic: string, text: string) =>
    decodeMessage(
      { topic, payload: Buffer.from(text), receivedMs: 1, account: '' },
      { site: 'home', timeZone: 'UTC', inputs },
    );
  const readings = ['outside', 'cpu'].map((id) => {
    const config = { stat_t: `p/sensor/${id}/state`, dev_cla: 'temperature', unit_of_meas: '°F' };
    send(`homeassistant/sensor/n/${id}/config`, JSON.stringify(config));
    return send(config.stat_t, '50')[0]?.reading;
  });
  expect(readings).toMatchObject([
    { metrics: { outside: 50 }, units: { outside: '°F' } },
    { metrics: { 'cpu.temperature': 10 } },
  ]);
});

test('explains a discovery message', () => {
  const inputsConfig = inputsSchema.parse({});
  const payload = Buffer.from('{"stat_t":"a/b","val_tpl":"{{ now() }}"}');
  const message = { topic: 'homeassistant/sensor/d/t/config', payload, receivedMs: 0, account: '' };
  const { reason } = explainMessage(message, {
    site: 'home',
    timeZone: 'UTC',
    inputsConfig,
    inputs: createInputs(inputsConfig),
  });
  expect(reason).toContain('announces t on a/b (unsupported value_template)');
});

test("does not read Lattice's own discovery", () => {
  const topics = ['homeassistant/device/lattice_home_d/config', 'homeassistant/sensor/lattice_home_d/t/config'];
  expect(topics.filter(createInputRouter(inputsSchema.parse({})))).toEqual([]);
});

test('can be turned off, or given another prefix', () => {
  expect(discoveryFilters(inputsSchema.parse({ disabled: ['homeassistant'] }))).toEqual([]);
  const off = account({ disabled: ['homeassistant'] });
  off.announce('sensor/a/t', { stat_t: 'a/sensor/t/state', unit_of_meas: '°F', dev_cla: 'temperature' });
  expect(summary(off.send('a/sensor/t/state', 50))).toEqual([['a', { temperature: 10 }]]);
  const aliases = { ha: 'homeassistant' };
  expect(discoveryFilters(inputsSchema.parse({ aliases }))).toContain('ha/+/+/config');
  const { send } = account({ aliases });
  send('ha/sensor/d/t/config', { stat_t: 'ha/sensor/d/t/state' });
  expect(summary(send('ha/sensor/d/t/state', 1))).toEqual([['d', { t: 1 }]]);
});

test.each([
  [{ stat_cla: 'total' }, 'net'],
  [{ stat_cla: 'total', lrst_val_tpl: '{{ value_json.since }}' }, 'counter'],
  [{ stat_cla: 'measurement' }, 'measurement'],
  [{}, undefined],
])('takes the kind of metric from %j', (config, kind) => {
  const { send, announce } = account();
  announce('sensor/d/energy', { stat_t: 'hub/e', ...config });
  expect(send('hub/e', 1)[0]?.reading?.roles?.['energy']).toBe(kind);
});

test('labels a battery flag by its meaning', () => {
  const { send, announce } = account();
  announce('binary_sensor/d/ok', { stat_t: 'hub/b', dev_cla: 'battery', name: 'Battery' });
  expect(send('hub/b', 'ON')[0]?.reading?.labels).toEqual({ 'binary_sensor.ok': 'Battery low' });
});

test('lists the keys that nothing announces, until something does', () => {
  const { decode, unread } = createInputParts(inputsSchema.parse({}), volatileStore(), systemClock, () => []);
  const send = (topic: string, json: object) =>
    decode({ topic, payload: Buffer.from(JSON.stringify(json)), account: 'hub', receivedMs: 1 });
  const announce = (path: string) =>
    send(`homeassistant/sensor/d/${path}/config`, { stat_t: 'hub/data', val_tpl: `{{ value_json.${path} }}` });
  announce('hc.flow');
  send('hub/data', { time: 5, hc: { flow: 40, back: 30 }, outside: 3 });
  expect(unread(undefined).topics).toMatchObject([{ topic: 'hub/data', keys: ['hc.back', 'outside'] }]);
  for (const path of ['hc.back', 'outside']) announce(path);
  expect(unread(undefined).topics).toEqual([]);
});

test.each(['hub/contact', 'shed/binary_sensor/contact/state'])('takes the words for %s from its class', (topic) => {
  const { send, announce } = account();
  announce('binary_sensor/shed/contact', { stat_t: topic, dev_cla: 'door', dev: { ids: 'shed' } });
  expect(send(topic, 'ON')[0]?.reading).toMatchObject({
    metrics: { 'binary_sensor.contact': true },
    states: { 'binary_sensor.contact': 'open/closed' },
  });
});

test('makes a measurement unavailable when its own availability topic says so', () => {
  const { send, announce } = account();
  const entity = { stat_t: 'hub/tank/state', avty_t: 'hub/tank/status', unit_of_meas: 'cm', dev: { ids: 'b1' } };
  announce('sensor/n/tank', entity);
  expect(summary(send('hub/tank/state', '40'))).toEqual([['b1', { tank: 40 }]]);
  expect(summary(send('hub/tank/status', 'offline'))).toEqual([['b1', { tank: null }]]);
  expect(send('hub/tank/status', 'online')).toEqual([]);
});
