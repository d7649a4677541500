import { expect, it } from 'vitest';
import { type Metrics, orderMetrics, trendMetricOf } from '../../../dashboards/console/model/metric-order.ts';

const group = (name: string, row: Metrics): string =>
  orderMetrics(row)
    .flatMap(({ metric, group }) => (group === name ? [metric] : []))
    .join(' ');

it.each<[string, Metrics['values'], string, string | undefined]>([
  [
    'Zigbee thermometer',
    { battery: 90, humidity: 40, linkquality: 9, temperature: 4, voltage: 3 },
    'temperature humidity',
    'temperature',
  ],
  [
    'Zigbee contact',
    { battery: 90, voltage: 2.9, contact: true, device_temperature: 20, tamper: false },
    'contact',
    undefined,
  ],
  [
    'Zigbee plug',
    { child_lock: false, current: 1, energy: 2, power: 5, state: true, voltage: 231 },
    'state power energy',
    'power',
  ],
  ['Zigbee cover', { battery: 9, position: 30, state: 'OPEN', motor_speed: 'fast' }, 'state position', 'position'],
  [
    'Zigbee lamp',
    { color_temp: 300, brightness: 9, state: true, power_on_behavior: 'on' },
    'state brightness',
    'brightness',
  ],
  [
    'Tasmota plug',
    { uptime: 1, apparent_power: 9, 'ENERGY.Period': 2, energy: 1, power: 5, relay: null },
    'relay power energy',
    'power',
  ],
  [
    'Tasmota relay board',
    { relay_10: true, relay_2: true, relay: false, relay_3: true, temperature: 3 },
    'relay relay_2 relay_3 relay_10 temperature',
    'temperature',
  ],
  [
    'Tasmota probes',
    { 'ANALOG.A0': 5, 'DS18B20-2.temperature': 2, 'DS18B20-1.temperature': null, dew_point: 1 },
    'DS18B20-1.temperature DS18B20-2.temperature ANALOG.A0',
    'DS18B20-1.temperature',
  ],
  ['Shelly meter', { 'a.power': 1, 'a.voltage': 230, 'b.power': 2, power: 3 }, 'power a.power b.power', 'power'],
  [
    'Shelly dimmer',
    { 'light:0.brightness': 5, 'light:0.output': true, uptime: 4 },
    'light:0.output light:0.brightness',
    'light:0.brightness',
  ],
  [
    'ESPHome',
    { wifi_signal: -60, 'shed.humidity': 6, 'switch.pump': true, 'pond.temperature': 4 },
    'switch.pump pond.temperature shed.humidity',
    'pond.temperature',
  ],
  [
    'rtl_433 station',
    { battery_ok: 1, wind_direction: 9, rain: 2, humidity: 4, temperature: 1 },
    'temperature humidity rain',
    'temperature',
  ],
  [
    'LoRaWAN tank',
    { f_cnt: 3, snr: 1, margin: 6, BatV: 3, distance: 80, payload: 'base64:12' },
    'distance',
    'distance',
  ],
  [
    'Sparkplug node',
    { 'Node Control/Rebirth': false, 'Line/Speed': 3, 'Properties/OS': 'x' },
    'Line/Speed',
    'Line/Speed',
  ],
  ['water meter', { battery: 9, pulses: 12 }, 'pulses', 'pulses'],
  ['voltmeter', { uptime: 9, voltage: 12 }, 'voltage', 'voltage'],
  ['computer', { uptime: 9, cpu_temperature: 50 }, 'cpu_temperature uptime', 'cpu_temperature'],
  ['odd names', { constructor: 1, toString: 2 }, 'toString constructor', 'toString'],
])('puts the main metrics of a %s first, in any payload order', (_, values, main, trend) => {
  for (const entries of [Object.entries(values), Object.entries(values).reverse()]) {
    const row = { values: Object.fromEntries(entries) };
    expect([group('main', row), trendMetricOf(row)?.metric]).toEqual([main, trend]);
  }
});

it('follows declared roles, and gives each metric its kind', () => {
  const values = { temperature: 1, litres: 2, energy: 3, mode: 'eco', open: true, battery: 4 };
  const row = { values, roles: { temperature: 'diagnostic', litres: 'counter', energy: 'gauge' } } as const;
  expect(group('diagnostic', row)).toBe('temperature battery');
  expect(Object.fromEntries(orderMetrics(row).map(({ metric, kind }) => [metric, kind]))).toEqual({
    temperature: 'gauge',
    litres: 'counter',
    energy: 'gauge',
    mode: 'text',
    open: 'state',
    battery: 'gauge',
  });
});

it('ranks one name by the type of each value', () => {
  const mains = ['eco', 3, 'eco'].map((preset) => group('main', { values: { temperature: 20, preset } }));
  expect(mains).toEqual(['temperature', 'temperature preset', 'temperature']);
});
