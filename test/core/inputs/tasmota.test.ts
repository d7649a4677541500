import { expect, test } from 'vitest';
import { decoder, summary } from './support.ts';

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
