import { expect, it } from 'vitest';
import { timeLabels } from '../../../../dashboards/console/web/chart/options.ts';

it.each([
  ['2026-11-01T00:00', 720, 'Nov 2026'],
  ['2026-11-26T00:00', 24, '26 Nov'],
  ['2025-11-26T00:00', 24, '26 Nov 2025'],
  ['2026-11-26T09:00', 1, '09:00\n26 Nov'],
  ['2026-12-29T09:00', 1, '09:00'],
])('labels %s in steps of %i h', (time, hours, label) => {
  expect(timeLabels([Date.parse(time)], hours * 3_600_000, new Date(2026, 11, 29))).toEqual([label]);
});
