import { expect, it } from 'vitest';
import type { MetricValue } from '../../../../../core/protocol/index.ts';
import { type Level, parseThreshold, samplesIn, verdictOf } from '../../../../../gateway/features/alerts/core/index.ts';

function level(when: string, metrics: Record<string, MetricValue>, notes: object = {}): Level | undefined {
  return verdictOf(parseThreshold(when), undefined, (input) => samplesIn({ ...notes, metrics }, input)).level;
}

it.each<[string, MetricValue, MetricValue, object?]>([
  ['wh65.battery_low battery_low_3 batt_lightning batleak2 lowBattery', 0, 1],
  ['battout battin batt1 batt10 battsm2 batt_25 batt_co2 battery_ok', 1, 0],
  ['battery_ok', 0.8, 0.1],
  ['battery_low binary_sensor.door_battery', false, true],
  [
    'binary_sensor.x1 binary_sensor.battery_ok',
    false,
    true,
    { labels: { 'binary_sensor.x1': 'Battery low', 'binary_sensor.battery_ok': 'Door: battery low' } },
  ],
  ['wh57.battery_level pm25.battery_level_1 co2.battery_level leak.battery_level_2', 2, 1],
  ['soil.battery_voltage_1 wh40.battery_voltage', 1.5, 1.1],
  ['wh90.battery_voltage BatV vbat battery_V battery bat', 3.1, 2.3],
  ['battery_mV batteryVoltage', 3_000, 2_300],
  ['battery_voltage', 12.8, 11.5],
  ['voltage battery', 3.6, 2.4, { input: 'ttn' }],
  ['vbat', 3.7, 3.3, { batteries: { vbat: 'lithium-ion' } }],
  ['voltage', 3.7, 3.3, { labels: { voltage: 'Li-ion battery' } }],
  ['battery_state Bat_status', 'high', 'LOW'],
])('reads %s: %j is good and %j low, and neither is another quantity', (fields, good, low, notes = {}) => {
  for (const field of fields.split(' ')) {
    const levels = (when: string) => [good, low].map((value) => level(when, { [field]: value }, notes));
    expect(levels('battery low'), field).toEqual(['clear', 'breach']);
    expect(levels('any battery < 20 or any co2 < 20 or any pm25 < 20'), field).toEqual([undefined, undefined]);
  }
});

it.each(['battery', 'battery_level', 'BatteryPercentage', 'door.battery', 'battery_2', 'battery_door'])(
  'reads %s as a percentage',
  (field) => {
    for (const when of ['battery low', 'any battery < 20']) {
      const levels = [90, 19, 3.5, 0].map((value) => level(when, { [field]: value }, { input: 'zigbee2mqtt' }));
      expect(levels).toEqual(['clear', 'breach', 'breach', 'breach']);
    }
  },
);

it('ignores what is not a charge, and a voltage beside a percentage', () => {
  const others = { battery_charging: true, on_battery: true, battery_current: 0, battery_temperature: 3, voltage: 0 };
  expect(level('battery low', { ...others, 'ws90.capacitor.battery_voltage': 0.4 })).toBeUndefined();
  expect(level('battery low', { battery: 60, battery_voltage: 2.4 })).toBe('clear');
});

it.each([
  ['temperature', 'temperature_warning temp_unit temperature_fault temperature_adc temp_sensor_batt'],
  ['power', 'power_on power_mode power_outage_memory'],
  ['moisture', 'moisture_voltage moisture_mv moisture_detected'],
  ['battery', 'battery_power battery_charging battery_cycles'],
])('takes no flag or voltage for a %s', (quantity, fields) => {
  for (const field of fields.split(' ')) expect(level(`any ${quantity} < 2`, { [field]: 1 }), field).toBeUndefined();
});

it.each([
  [
    'temperature',
    'temp_unit_2 temperature_outdoor_unit temp_air_on temp_air_off temperature_battery_room battery_temp',
  ],
  ['humidity', 'battery_room_humidity humidity_unit1'],
])('keeps a %s whose place sounds like a flag', (quantity, fields) => {
  for (const field of fields.split(' ')) expect(level(`any ${quantity} < 2`, { [field]: 1 }), field).toBe('breach');
});

it.each(['battery low', 'any battery < 20'])('%s ignores the -1 of a device on USB power', (when) => {
  expect(level(when, { battery: -1 })).toBeUndefined();
});

it.each<[string, string?]>([['battery_capacity_kwh'], ['battery_ah'], ['battery_range_km'], ['battery_level', 'kWh']])(
  'takes %s, in another unit, for no charge',
  (field, unit) => {
    for (const when of ['battery low', 'any battery < 20'])
      expect(level(when, { [field]: 10 }, unit ? { units: { [field]: unit } } : {})).toBeUndefined();
  },
);
