import { expect, it } from 'vitest';
import { metricLabel } from '../../../../dashboards/console/web/format.ts';

it.each([
  ['temperature', 'Temperature'],
  ['power_2', 'Power 2'],
  ['power.0', 'Power 0'],
  ['energy_today', 'Energy today'],
  ['soilMoisture', 'Soil moisture'],
  ['TotalStartTime', 'Total start time'],
  ['linkquality', 'Link quality'],
  ['wifi_rssi', 'Wi-Fi RSSI'],
  ['inside.temperature', 'Inside temperature'],
  ['DS18B20-1.temperature', 'DS18B20-1 temperature'],
  ['pH', 'pH'],
  ['öltemperatur', 'Öltemperatur'],
  ['constructor', 'Constructor'],
  ['_', '_'],
])('labels the metric %s as %s', (metric, label) => expect(metricLabel(metric)).toBe(label));
