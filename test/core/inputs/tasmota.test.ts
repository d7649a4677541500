import { expect, test } from 'vitest';
import { decoder, NOW_MS, summary } from './support.ts';

test.each([
  ['stat/plug/RESULT', { POWER: 'ON' }, { relay: true }],
  ['plug/stat/RESULT', { POWER2: 'OFF', Dimmer: 40 }, { relay_2: false }],
  ['tasmota/stat/plug/RESULT', { POWER1: 'EIN' }, { relay: true }],
  ['stat/plug/POWER', 'Uit', { relay: false }],
  ['stat/plug/POWER', '1', { relay: true }],
  ['tele/plug/STATE', { POWER1: 'AN', POWER2: 'AUS' }, { relay: true, relay_2: false }],
])('reads the relays in %s %j', (topic, payload, values) => {
  expect(summary(decoder()(topic, payload))).toEqual([['plug', values]]);
});

test.each([
  { TimedPower: 'Done' },
  { PulseTime1: { Set: 400, Remaining: 400 } },
  { Command: 'Unknown' },
  { POWER: 'Blink ON' },
  { PowerOnState: 0 },
  '{"Rule1":"cut of',
  'text',
])('ignores the response %j', (payload) => {
  expect(decoder()('stat/plug/RESULT', payload)).toEqual([]);
});

test.each([
  ['stat/home/valve/RESULT', { StateText1: 'Closed', StateText2: 'Open' }],
  ['tasmota/discovery/AA/config', { t: 'valve', ft: '%prefix%/home/%topic%/', state: ['Closed', 'Open', 'T', 'H'] }],
])("learns one device's words for off and on from %s", (topic, payload) => {
  const decode = decoder();
  const read = (word: string, name = 'valve') => decode(`stat/home/${name}/POWER`, word)[0]?.reading;
  decode(topic, payload, { account: 'other' });
  expect(read('Open')).toMatchObject({ metrics: { relay: 'Open' }, issues: [{ field: 'relay' }] });
  expect(decode(topic, payload)).toEqual([]);
  expect([read('Open'), read('Closed'), read('Open', 'door')].map((each) => each?.metrics['relay'])).toEqual([
    true,
    false,
    'Open',
  ]);
});

test('stores a switch once, whether it is reported on RESULT, POWER or both', () => {
  const decode = decoder();
  const messages: [atMs: number, path: string, payload: unknown, readings: number][] = [
    [0, 'RESULT', { POWER: 'ON' }, 1],
    [5, 'POWER', 'ON', 0],
    [10, 'POWER', 'ON', 1],
    [20, 'RESULT', { POWER: 'ON' }, 1],
    [25, 'POWER', 'OFF', 1],
    [30, 'POWER', 'ON', 1],
    [40, 'RESULT', { POWER1: 'ON' }, 1],
    [45, 'POWER2', 'ON', 1],
    [50, 'RESULT', { POWER: 'OFF' }, 1],
    [60, 'RESULT', { POWER: 'OFF' }, 1],
    [5_000, 'POWER', 'OFF', 1],
  ];
  for (const [atMs, path, payload, readings] of messages)
    expect(decode(`stat/plug/${path}`, payload, { receivedMs: NOW_MS + atMs }), `${atMs}`).toHaveLength(readings);
});

test('a rule that refines POWER gets each switch', () => {
  const decode = decoder({ rules: [{ topic: 'stat/+/POWER', format: 'refine', rename: { relay: 'heater' } }] });
  decode('stat/plug/RESULT', { POWER: 'ON' });
  expect(summary(decode('stat/plug/POWER', 'ON'))).toEqual([['plug', { heater: true }]]);
});

test('follows swapped words, one command at a time, and their reset', () => {
  const decode = decoder();
  for (const [off, on] of [
    ['ON', 'OFF'],
    ['OFF', 'ON'],
  ]) {
    decode('stat/plug/RESULT', { StateText1: off });
    decode('stat/plug/RESULT', { StateText2: on });
    expect(summary(decode('tele/plug/STATE', { POWER: on }))).toEqual([['plug', { relay: true }]]);
  }
});

test('leaves a response that Home Assistant discovery announces to discovery', () => {
  const decode = decoder();
  const config = { name: 'Level', stat_t: 'stat/plug/RESULT', val_tpl: '{{ value_json.Dimmer }}' };
  decode('homeassistant/sensor/plug/level/config', config, { account: 'plug' });
  const [update] = decode('stat/plug/RESULT', { Dimmer: 40 }, { account: 'plug' });
  expect(Object.values(update?.reading?.metrics ?? {})).toEqual([40]);
});

test('applies the unit in force at its receive time to a message without one', () => {
  const decode = decoder();
  const send = (second: number, topic: string, json: object) =>
    decode(topic, json, { receivedMs: Date.UTC(2026, 0, 1, 0, 0, second) })[0]?.reading?.metrics['temperature'];
  const change = { TuyaSNS: { Temperature: 41 } };
  send(1, 'stat/a/RESULT', { SetOption8: 'ON' });
  expect([send(2, 'tele/a/SENSOR', change), send(2, 'tele/b/SENSOR', change)]).toEqual([5, 41]);
  send(3, 'tele/a/SENSOR', { ...change, TempUnit: 'C' });
  expect([send(4, 'tele/a/SENSOR', change), send(2, 'tele/a/SENSOR', change)]).toEqual([41, 5]);
});
