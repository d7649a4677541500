import { expect, test } from 'vitest';
import { volatileStore } from '../../../core/inputs/declarations.ts';
import { decoder } from './support.ts';

const pressure = { displayName: 'Pressure', unit: 'Pa', value: 99_850 };
const TTN = 'v3/a/devices/d/up';
const ttn = (decoded: unknown) => ({ uplink_message: { decoded_payload: decoded } });
const rules = [
  { topic: 'json', format: 'json', device: 'd' },
  { topic: 'named', format: 'json', device: 'd', metric: 'pressure' },
  { topic: 'bare', format: 'value', device: 'd', metric: 'pressure' },
] as const;

test.each<[string, unknown]>([
  ['mesh/v1/home/d/state', { pressure }],
  ['mesh/v1/home/d/pressure', pressure],
  [TTN, ttn({ barometric_pressure: pressure })],
  [TTN, ttn({ log: [{ time: '2025-12-31T00:00:00Z', pressure }] })],
  ['application/a/device/0123456789abcdef/event/up', { object: { pressure } }],
  ['zigbee2mqtt/d', { pressure }],
  ['tele/d/SENSOR', { pressure }],
  ['home/gw/BTtoMQTT/A4C138000001', { id: 'A4:C1:38:00:00:01', model: 'm', pressure }],
  ['rtl_433/pi/events', { model: 'm', id: 1, pressure }],
  ['d/sensor/pressure/state', pressure],
  ['json', { pressure }],
  ['named', pressure],
  ['bare', pressure],
])('converts a value with its unit: %s %j', (topic, payload) => {
  const metrics = decoder({ rules: [...rules] })(topic, payload).at(-1)?.reading?.metrics ?? {};
  expect(metrics).toMatchObject({ pressure: 998.5 });
  expect(Object.values(metrics)).not.toContain(99_850);
});

test("converts a Homie property's value with its unit", () => {
  expect(decoder()('homie/d/air/pressure', pressure)[0]?.reading?.metrics).toMatchObject({ 'air.pressure': 998.5 });
});

test('keeps the unit of an unknown quantity, and continues a series that 0.3.0 stored', () => {
  const changedMs = (_: string, name: string) => (name === 'depth.value' ? 0 : undefined);
  const decode = decoder({}, Object.assign(volatileStore(), { changedMs }));
  const reading = decode(TTN, ttn({ depth: { value: 3, unit: 'm' } }))[0]?.reading;
  expect([reading?.metrics, reading?.units]).toEqual([{ depth: 3, 'depth.value': 3, f_cnt: 0 }, { depth: 'm' }]);
});
