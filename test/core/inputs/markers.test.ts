import { expect, test } from 'vitest';
import { decoder, summary } from './support.ts';

const STATE = 'mesh/v1/home/d/state';
const rules = [
  { topic: 'shifted', format: 'json', device: 'd', offset: { temperature: 0.5 } },
  { topic: 'tenths', format: 'json', device: 'd', scale: { temperature: 0.1 } },
] as const;

test.each<[string, unknown]>([
  ...[-127, -273.15, -327.68, Math.fround(-3276.8), -999, -9999, 3276.7].map((temperature): [string, unknown] => [
    STATE,
    { temperature },
  ]),
  [STATE, { tempC: '-127.00' }],
  [STATE, { tempF: Math.fround(-196.6) }],
  ...['t1', 't_out', 'probe_2', 'temp_drawer', 'current_temp'].map((name): [string, unknown] => [
    STATE,
    { [name]: -127 },
  ]),
  [STATE, { fridge: { value: -196.6, unit: '°F' } }],
  [STATE, [{ n: 'tank', u: 'Cel', v: -127 }]],
  ['mesh/v1/home/d/temperature', '-127'],
  ...[-196.6, -197, -127, -999, -459.67].map((Temperature): [string, unknown] => [
    'tele/d/SENSOR',
    { DS18B20: { Temperature }, TempUnit: 'F' },
  ]),
  ['d/sensor/tank_temperature/state', '-127.0'],
  ['shellies/d/ext_temperature/0', '-127'],
  ['zigbee2mqtt/d', { temperature_l2: -127 }],
  ['shifted', { temperature: -127 }],
])('an unplugged probe is unavailable: %s %j', (topic, payload) => {
  const { metrics, texts, unavailable, issues, isCanonical } = decoder({ rules: [...rules] })(topic, payload)[0]!
    .reading!;
  expect({ ...metrics, ...texts }).toEqual({});
  expect(issues).toEqual([{ field: unavailable?.[0], reason: expect.stringContaining('unplugged') }]);
  expect(isCanonical).toBe(false);
});

test.each([
  'active_power_t',
  'power_t1',
  'p_t',
  'probe_orp',
  'temp_node.rsrp',
  'soil_probe.tension',
  'rssi_temp_sensor',
])('-127 is a value of %s', (name) => {
  expect(summary(decoder()(STATE, { [name]: -127 }))).toEqual([['d', { [name]: -127 }]]);
});

test.each([
  [50, 53],
  [99, 100],
  [6_553.5, null],
])("a rule's offset makes a humidity of %d %s", (raw, humidity) => {
  const decode = decoder({ rules: [{ topic: 'air', format: 'json', device: 'd', offset: { humidity: 3 } }] });
  expect(summary(decode('air', { humidity: raw }))).toEqual([['d', { humidity }]]);
});

test('other quantities, cold freezers and tenths of a degree are values', () => {
  const decode = decoder({ rules: [...rules] });
  const values = { rssi: -127, power: -127, probe_rssi: -127, temperature: -126.9, temperature_2: -88.3333 };
  expect(summary(decode(STATE, values))).toEqual([['d', values]]);
  expect(summary(decode(STATE, { temperature: '-196.6 °C' }))).toEqual([['d', { temperature: -196.6 }]]);
  expect(summary(decode('tenths', { temperature: -127 }))).toEqual([['d', { temperature: -12.7 }]]);
});

test("a Shelly's value is unavailable while it is not valid", () => {
  const status = { tmp: { value: 0, units: 'C', is_valid: false }, bat: 80 };
  expect(summary(decoder()('shellies/d/status', status))).toMatchObject([['d', { temperature: null, battery: 80 }]]);
});
