import { expect, it } from 'vitest';
import { convertBetween, guessedKindOf, unitInName } from '../../../core/protocol/index.ts';
import { decoder } from '../inputs/support.ts';

// biome-ignore format: a table
it.each([
  ['total_m3', 'm³', 'total'], ['target_m3', 'm³'], ['total_energy_consumption_kwh', 'kWh', 'total'], ['yieldTodayKWh', 'kWh', 'daily'],
  ['kwh', 'kWh', 'total'], ['import_kWh_2', 'kWh', 'total'], ['heat_MWh', 'MWh', 'total'], ['battery_kwh', 'kWh'], ['yesterday_wh', 'Wh'],
  ['total_l', 'L', 'total'], ['tank_litres', 'L'], ['max_flow_m3h', 'm³/h'], ['Flow (l/min)', 'l/min'], ['pm25_ug_m3', 'µg/m³'],
  ['power_kw', 'kW'], ['pv_w', 'W'], ['Flow Temp (C)', '°C'], ['tempF', '°F'], ['wind_ms', 'm/s'], ['ping_ms', 'ms'],
])('%s is in %s', (name, unit, kind = 'measurement') => {
  expect([unitInName(name), guessedKindOf(name)]).toEqual([unit, kind]);
});

it.each(
  'voltage_a current_c temp_in temp_min temp(min) temp_bar temp_m3 price_kwh km_per_kwh power_mw rain_24_hours m3 ms temperature'.split(
    ' ',
  ),
)('%s names no unit', (name) => expect(unitInName(name)).toBeUndefined());

const read = (x: string) => decoder()('mesh/v1/home/d/state', { a: { x } })[0]?.reading;

it.each(['12 m3', '12 m³/h', '12 µS/cm', '12kWh', '12 kg', '12 litres', '12 W/m²', '12L'])(
  'reads %s, and keeps its text',
  (text) => {
    expect(read(text)).toMatchObject({
      metrics: { 'a.x': 12 },
      units: { 'a.x': text.slice(2).trim() },
      texts: { 'a.x': text },
    });
  },
);

it.each(['3 errors', '4G', '3B', '12dB', '1st', '5 m/'])('leaves %s as text', (text) => {
  expect(read(text)?.metrics).toEqual({ 'a.x': text });
});

it.each(
  `phase_a pm_10 sensor_c channel_l x_m drain_in grain_in soil_l boiler_l voltage_l energy_total_l_1 attempt_c salt_m soil_temp_10_cm
  moisture_30_cm pump_m3 motor_m3 co2_g_kwh rate_kwh current_position_a power_factor_w upload_w bathroom_v pressure_mm`.split(
    /\s+/,
  ),
)('%s only looks like a unit', (name) => expect(unitInName(name)).toBeUndefined());

it('finds a unit that is glued to a name', () => expect(unitInName('batterymV')).toBe('mV'));

it.each(['5G', '2.4G', '1.2.3', '1.0b', '1.10B', '2.4g-ap', '3d', '1080p'])('leaves the code %s as text', (text) => {
  expect(read(text)?.metrics).toEqual({ 'a.x': text });
});

// biome-ignore format: a table
it.each<[string, string, number?]>([
  ['L', 'm3', 0.002], ['m³', 'm3', 2], ['kWh', 'Wh', 2_000], ['GJ', 'MJ', 2_000], ['days', 'h', 48], ['°C', '°F', 35.6],
  ['L/s', 'm³/h', 7.2], ['mS/cm', 'µS/cm', 2_000], ['kg', 'g', 2_000], ['GiB', 'MiB', 2_048], ['kWh', 'm3'], ['mol', 'gal'], ['cm2', 'm2'],
])('converts 2 %s to %s', (from, to, value) => expect(convertBetween(2, from, to)).toBe(value));

it.each(['kWh', 'm3'])("reads DSMR's value in %s, and keeps its text", (unit) => {
  const text = `001234.567*${unit}`;
  expect(read(text)).toMatchObject({ metrics: { 'a.x': 1_234.567 }, units: { 'a.x': unit }, texts: { 'a.x': text } });
});
