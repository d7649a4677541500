import { expect, it } from 'vitest';
import type { DeviceEntry } from '../../../../../gateway/devices/registry/index.ts';
import { listBatteries } from '../../../../../gateway/features/alerts/views/batteries.ts';

const entriesOf = (all: Record<string, DeviceEntry['metrics']>) =>
  Object.entries(all).map(([device, metrics]) => ({ device, metrics }) as DeviceEntry);

it('ranks percentages, flags and voltages, and omits hidden devices', async () => {
  const entries = entriesOf({
    cell: { battery: 3.1 },
    half: { battery: 50, battery_low: false },
    door: { battery: 12, battery_low: true },
    flagged: { battery: 90, battery_low: true },
    plug: { voltage: 230, power: 5 },
    unavailable: { battery: null },
    hidden: { battery: 1 },
  });
  expect(await listBatteries(entries, (device) => device !== 'hidden')).toMatchObject({
    total: 4,
    batteries: [
      { device: 'flagged', isLow: true, isPercent: false },
      { device: 'door', isLow: true, isPercent: true, charge: 12 },
      { device: 'half', isLow: false, isPercent: true, charge: 50 },
      { device: 'cell', isLow: false, isPercent: false },
    ],
  });
});

it('keeps the emptiest of a large fleet', async () => {
  const full = Object.fromEntries(Array.from({ length: 600 }, (_, index) => [`d${index}`, { battery: 90 }]));
  const entries = entriesOf({ ...full, last: { battery: 15 } });
  const { total, batteries } = await listBatteries(entries);
  expect([total, batteries.length, batteries[0]?.device]).toEqual([601, 500, 'last']);
  // The order of the entries changes with each reading.
  const rest = await listBatteries(entries.toReversed(), undefined, { offset: 500 });
  expect(new Set([...batteries, ...rest.batteries].map(({ device }) => device)).size).toBe(601);
});
