import { expect, it } from 'vitest';
import { quantityOf } from '../../../../core/inputs/data-files/index.ts';
import { convertUnit } from '../../../../core/protocol/index.ts';

// biome-ignore format: a table
it.each<[headings: string[], metric: string, written: number, stored: number]>([
  [['Temperature_Fahrenheit', 'Temperature_Fahrenheit(°F)', 'Temp, °F (LGR S/N: 1, SEN S/N: 1)', 'Temp, ?F (LGR S/N: 1)', 'Temperature°F'], 'temperature', 68, 20],
  [['temp_f', 'tempf', 'TempF', 'Temp (deg F)', 'Temp Deg F', 'Air Temp [F]', 'Ch: 1 - Temperature (°F )', 'Value (°F)'], 'temperature', 68, 20],
  [['Temperature_Celsius(°C)', 'Temp', 'Temperatur in °C', 'Température (°C)', 'Temperatura ºC', 'Lufttemperatur', 'temp_c'], 'temperature', 20, 20],
  [['Indoor Temperature(℉)', 'indoor_temp_f', 'Temperature (°F) Indoor', 'Indoor (°F)'], 'indoor.temperature', 68, 20],
  [['Energy (kWh)', 'Energy (K Wh)', 'Energy (kW h)', 'Energy [kW·h]', 'Energy (kW-hr)'], 'energy', 2, 2],
  [['Außentemperatur (°C)'], 'außen.temperature', 5, 5],
  [['Relative_Humidity', 'RH %', 'RH', 'RH, % (LGR S/N: 1)', 'Humidity%', 'Rel. Luftfeuchtigkeit [%rF]', 'Humidité relative (%)', 'Humedad'], 'humidity', 51, 51],
  [['DPT_Celsius(°C)', 'DewPt, °C', 'Taupunkt', 'Point de rosée (°C)', 'Dew Point Temperature (°C)'], 'dew_point', 9, 9],
  [['Atmospheric pressure(kPa)', 'BP_kPa', 'Luftdruck [kPa]', 'Presión atmosférica (kpa)', 'Barometric Pressure (kPa)'], 'pressure', 99.5, 995],
  [['REL Pressure(kPa)'], 'rel.pressure', 99.5, 995],
  [['Carbon dioxide(ppm)', 'CO₂ (ppm)', 'co2_ppm'], 'co2', 700, 700],
  [['Wind(km/h)', 'Windgeschwindigkeit (km/h)'], 'wind_speed', 36, 10],
  [['Daily Rain(in)', 'DAILY RAIN(IN)', 'Daily Rain（in）'], 'daily.rain', 1, 25.4],
  [['Rain Rate(in/Hr)'], 'rain_rate', 1, 25.4],
  [['Battery Voltage (mV)'], 'battery.voltage', 3000, 3],
  [['Leistung (kW)', 'Puissance [kW]'], 'power', 1.5, 1500],
])('recognizes %j', (headings, metric, written, stored) => {
  for (const heading of headings) {
    const { metric: found = '', unit = '' } = quantityOf(heading) ?? {};
    expect([heading, found, unit === '' ? written : convertUnit(found, written, unit)]).toEqual([heading, metric, stored]);
  }
});

it.each([
  ...[
    'temp',
    'cellar_temp_c',
    'temp_in',
    'temperature_2m (°C)',
    'Temp_K',
    'Temperature Alarm',
    'Light',
    'Freezer (°C)',
  ],
  ...[
    'Absolute_Humidity(g/m³)',
    'Humidity (g/kg)',
    'VPD(kPa)',
    'Delta T (°F)',
    'Battery (V)',
    'Usage (kWh)',
    'Power Factor',
  ],
])('leaves %s alone', (heading) => {
  expect(quantityOf(heading)).toBeUndefined();
});
