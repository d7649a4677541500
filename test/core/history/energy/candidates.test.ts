import { expect, it } from 'vitest';
import { suggestedRole } from '../../../../core/history/energy/candidates.ts';

it.each([
  ['energy_import_t1', '', 'grid'],
  ['energy_export_t2', '', 'export'],
  ['water', '', 'water'],
  ['gas', '', 'gas'],
  ['pvYield', '', 'solar'],
  ['battery_discharged', '', 'discharge'],
  ['watts', '', 'consumer'],
  ['battery_power', 'W', 'charge'],
  ['hot_water', 'kWh', 'consumer'],
  ['well', 'L', 'water'],
  ['water_temperature', '', undefined],
  ['gas_timestamp', '', undefined],
  ['power_factor', '', undefined],
  ['grid', 'V', undefined],
  ['tariff', '', undefined],
])('suggests for %s in "%s" the role %s', (metric, unit, role) => {
  expect(suggestedRole('house', metric, unit, false)).toBe(role);
});
