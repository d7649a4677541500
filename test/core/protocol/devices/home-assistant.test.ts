import { expect, it } from 'vitest';
import { DISCOVERY_FORMS, discoveryMessages, METRICS, type MetricName } from '../../../../core/protocol/index.ts';

it.each(DISCOVERY_FORMS)('announces a device to %s as the golden file says', async (form) => {
  const messages = discoveryMessages(
    {
      site: 'home',
      device: 'pi.kitchen',
      hasAvailability: true,
      softwareVersion: '1.2.3',
      meta: {
        name: 'Kitchen',
        manufacturer: 'lattice-shim',
        model: 'linux arm64',
        software: '0.1.0',
        source: 'sensor',
        area: 'Ground floor',
      },
      metrics: { temperature: 21.5, temperature_2: 35, door: true, under_voltage: false, mode: 'eco', drops: 3 },
    },
    form,
  );
  const text = messages.map(({ topic, payload }) => `${topic}\n${JSON.stringify(payload, null, 2)}\n`).join('');
  await expect(text).toMatchFileSnapshot(`golden/${form}.txt`);
});

it('gives two sensors of a kind distinct names', () => {
  const [message] = discoveryMessages(
    {
      site: 'home',
      device: 'boiler',
      hasAvailability: true,
      softwareVersion: '1.2.3',
      meta: undefined,
      metrics: { temperature: 60, temperature_2: 35 },
    },
    'home-assistant',
  );
  const sensors = Object.values(message?.payload['cmps'] as Record<string, { name: string }>);
  expect(sensors.map(({ name }) => name)).toEqual(['Temperature', 'Temperature 2']);
});

it.each(DISCOVERY_FORMS)('gives no two sensors one id, nor two devices one topic: %s', (form) => {
  const named = [
    ['a', 'b_c', 'd'],
    ['a_b', 'c', 'd'],
    ['a_b', 'c_d', 'e'],
    ['a_b_c', 'd', 'e'],
    ['a', 'b', 'c_d'],
    ['a', 'b.c', 'd'],
  ] as const;
  const messages = named.flatMap(([site, device, metric]) =>
    discoveryMessages(
      { site, device, hasAvailability: true, softwareVersion: '1', meta: undefined, metrics: { [metric]: 1 } },
      form,
    ),
  );
  expect(new Set(messages.map(({ topic }) => topic)).size).toBe(named.length);
  const ids = messages.flatMap(({ payload }) => JSON.stringify(payload).match(/"uniq_id":"[^"]*"/) ?? []);
  expect(new Set(ids).size).toBe(named.length);
});

type Sensor = { dev_cla?: string; stat_cla: string; unit_of_meas?: string };

function sensorOf(name: string, more: Partial<Parameters<typeof discoveryMessages>[0]> = {}): Sensor {
  const device = { site: 's', device: 'd', hasAvailability: false, softwareVersion: '1', meta: undefined };
  return discoveryMessages({ ...device, metrics: { [name]: 1 }, ...more }, 'openhab')[0]?.payload as Sensor;
}

const [MEASUREMENT, TOTALS] = [['measurement'], ['total', 'total_increasing']];
/**
 * By device class, a unit of DEVICE_CLASS_UNITS and the DEVICE_CLASS_STATE_CLASSES in Home Assistant's sensor/const.py, and the
 * metrics that have it. Its AMBIGUOUS_UNITS accepts either micro sign.
 */
const CLASSES: Record<string, [unit: string | undefined, stateClasses: string[], metrics: MetricName[]]> = {
  temperature: [
    '°C',
    MEASUREMENT,
    ['temperature', 'board_temperature', 'dew_point', 'device_temperature', 'cpu_temperature'],
  ],
  humidity: ['%', MEASUREMENT, ['humidity']],
  atmospheric_pressure: ['hPa', MEASUREMENT, ['pressure']],
  illuminance: ['lx', MEASUREMENT, ['illuminance']],
  carbon_dioxide: ['ppm', MEASUREMENT, ['co2']],
  pm1: ['µg/m³', MEASUREMENT, ['pm1']],
  pm25: ['µg/m³', MEASUREMENT, ['pm25']],
  pm4: ['µg/m³', MEASUREMENT, ['pm4']],
  pm10: ['µg/m³', MEASUREMENT, ['pm10']],
  volatile_organic_compounds_parts: ['ppb', MEASUREMENT, ['tvoc']],
  battery: ['%', MEASUREMENT, ['battery']],
  voltage: ['V', MEASUREMENT, ['voltage', 'shunt_voltage', 'board_voltage']],
  current: ['A', MEASUREMENT, ['current']],
  power: ['W', MEASUREMENT, ['power']],
  energy: ['kWh', TOTALS, ['energy', 'energy_import', 'energy_export']],
  reactive_power: ['var', MEASUREMENT, ['reactive_power']],
  apparent_power: ['VA', MEASUREMENT, ['apparent_power']],
  power_factor: [undefined, MEASUREMENT, ['power_factor']],
  frequency: ['Hz', MEASUREMENT, ['frequency']],
  moisture: ['%', MEASUREMENT, ['moisture']],
  wind_speed: ['m/s', MEASUREMENT, ['wind_speed', 'wind_gust']],
  wind_direction: ['°', ['measurement_angle'], ['wind_direction']],
  precipitation: ['mm', [...MEASUREMENT, ...TOTALS], ['rain']],
  precipitation_intensity: ['mm/h', MEASUREMENT, ['rain_rate']],
  duration: ['s', [...MEASUREMENT, ...TOTALS], ['uptime']],
  signal_strength: ['dBm', MEASUREMENT, ['signal_strength']],
};
const WITHOUT_CLASS: Partial<Record<MetricName, string>> = {
  gas_resistance: 'there is no class for resistance',
  uv_index: 'there is none for the index; irradiance is in W/m²',
  fan_speed: 'neither speed nor frequency takes rpm',
  load1: 'a count of processes',
  load5: 'a count of processes',
  memory_used: 'data_size takes no percentage',
  disk_used: 'data_size takes no percentage',
};

it.each(Object.keys(METRICS) as MetricName[])(
  'gives %s classes and a unit that Home Assistant accepts together',
  (name) => {
    const [deviceClass, [unit, stateClasses] = []] =
      Object.entries(CLASSES).find(([, [, , metrics]]) => metrics.includes(name)) ?? [];
    expect([deviceClass, WITHOUT_CLASS[name]].filter(Boolean)).toHaveLength(1);
    expect(sensorOf(name).dev_cla).toBe(deviceClass);
    for (const setting of [{}, { counter: true }, { counter: false }]) {
      const { dev_cla, stat_cla, unit_of_meas } = sensorOf(name, { settings: { [name]: setting } });
      if (dev_cla !== undefined)
        expect([unit_of_meas, stateClasses]).toEqual([unit, expect.arrayContaining([stat_cla])]);
    }
  },
);

it.each([
  ['rain', {}, 'total_increasing'],
  ['garden.rain', {}, 'total_increasing'],
  ['energy_2', {}, 'total_increasing'],
  ['pulses', {}, 'total_increasing'],
  ['litres', { roles: { litres: 'counter' } }, 'total_increasing'],
  ['power', { settings: { power: { counter: true } } }, 'total_increasing'],
  ['energy', { settings: { energy: { counter: false } } }, 'total'],
  ['rain', { settings: { rain: { counter: false } } }, 'measurement'],
  ['rain_rate', {}, 'measurement'],
  ['wind_direction', {}, 'measurement_angle'],
] as const)('announces %s with %j as %s', (name, more, stateClass) => {
  expect(sensorOf(name, more).stat_cla).toBe(stateClass);
});

it.each([
  ['boiler', 'kWh', {}, 'energy', 'kWh'],
  ['boiler', 'kW.h', {}, 'energy', 'kWh'],
  ['yield_today', 'wh', {}, 'energy', 'Wh'],
  ['heat', 'GJ', { kinds: { heat: 'net' } }, 'energy', 'GJ'],
  ['gas', 'kWh', {}, 'energy', 'kWh'],
  ['gas', 'm3', {}, 'gas', 'm³'],
  ['gasTotal', 'ccf', { device: 'water-heater' }, 'gas', 'CCF'],
  ['total', 'ft3', { device: 'gasmeter' }, 'gas', 'ft³'],
  ['water', 'l', {}, 'water', 'L'],
  ['total', 'gallons', { labels: { total: 'Garden water' } }, 'water', 'gal'],
  ['gas', 'gal', {}, 'volume', 'gal'],
  ['oil', 'litres', {}, 'volume', 'L'],
  ['water', 'hL', {}, undefined, 'hL'],
  ['battery_store', 'kWh', { kinds: { battery_store: 'measurement' } }, undefined, 'kWh'],
] as const)('announces the counter %s in %s with %j as %s in %s', (name, unit, more, deviceClass, symbol) => {
  const sensor = sensorOf(name, { units: { [name]: unit }, roles: { [name]: 'counter' }, ...more });
  expect([sensor.dev_cla, sensor.unit_of_meas]).toEqual([deviceClass, symbol]);
  if (deviceClass) expect(TOTALS).toContain(sensor.stat_cla);
});
