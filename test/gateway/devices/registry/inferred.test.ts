import { expect, it } from 'vitest';
import { displayUnit, markedUnit } from '../../../../core/protocol/units/index.ts';
import { asExported, type DeviceEntry, withInferred } from '../../../../gateway/devices/registry/index.ts';
import { levelOf } from '../../../../gateway/features/alerts/core/comparison.ts';
import { gaugeOf, quantityOf } from '../../../../gateway/features/alerts/core/index.ts';

const entry = (metrics: DeviceEntry['metrics'], more: Partial<DeviceEntry> = {}): DeviceEntry =>
  withInferred({
    site: 'home',
    device: 'd',
    availability: undefined,
    meta: undefined,
    lastSeenMs: 0,
    metrics,
    ...more,
  });

it('infers units and counters, but not for series in other programs', () => {
  const meter = entry({ total_m3: 1, gas: 2 }, { units: { gas: 'm3' } });
  expect(meter).toMatchObject({ units: { total_m3: 'm³' }, roles: { total_m3: 'counter', gas: 'counter' } });
  expect([asExported(meter).units, asExported(meter).roles]).toEqual([{ gas: 'm3' }, {}]);
});

it('yields to a stated unit, a stated kind and a scale', () => {
  expect(entry({ total_m3: 1 }, { units: { total_m3: 'L' } }).units).toEqual({ total_m3: 'L' });
  expect(entry({ total_m3: 1 }, { kinds: { total_m3: 'amount' } }).roles).toEqual({});
  expect(entry({ total_m3: 1 }, { settings: { total_m3: { scale: 1_000 } } }).units).toBeUndefined();
});

it.each<[number, string, Partial<DeviceEntry>?]>([
  [3.94, '3.94 V'],
  [3_940, '3,940 mV'],
  [3.94, '4 %', { batteries: { battery: 'percent' } }],
  [3.94, '4 %', { input: 'zigbee2mqtt' }],
])('shows a battery of %d as %s', (battery, text, more) => {
  const unit = markedUnit('battery', asExported(entry({ battery }, more)));
  expect(displayUnit('metric', 'battery', unit).text(battery)).toBe(text);
});

it.each<[string, number, string, Partial<DeviceEntry>?]>([
  ['battery', 3.6, '3.60'],
  ['battery', 12.8, '12.80'],
  ['battery', 25.6, '25.60'],
  ['battery', 25.6, '26 %', { batteries: { battery: 'percent' } }],
  ['battery', 3.6, '3.60 V', { units: { battery: 'V' }, settings: { battery: { unit: 'V' } } }],
  ['voltage', 3_600, '3,600'],
  ['current', 12, '12.00 A'],
  ['current', 12, '12', { input: 'rule' }],
  ['inside.power', 1.5, '1.50', { input: 'chirpstack' }],
  ['power', 1.5, '1.5 W', { input: 'tasmota' }],
])('shows a %s of %d as %s', (metric, value, text, more) => {
  const unit = markedUnit(metric, entry({ [metric]: value }, more));
  expect(displayUnit('metric', metric, unit).text(value)).toBe(text);
});

it('exports an unknown unit and a sum of flows as before, so that their series continue', () => {
  const meter = entry(
    { energy: 4, energy_import: 1, energy_export: 3 },
    { input: 'rule', roles: { energy: 'counter' } },
  );
  expect(meter).toMatchObject({ units: { energy: '' }, kinds: { energy: 'measurement' } });
  const { units, roles, kinds } = asExported(meter);
  expect([units, roles, kinds]).toEqual([{}, { energy: 'counter' }, {}]);
});

it('still reads a percentage from a battery that looked like volts', () => {
  expect(gaugeOf('battery', entry({ battery: 3.94 }))?.charge(15)).toBe(15);
});

it('leaves a level that may count bars to the flag beside it', () => {
  const charge = (...args: Parameters<typeof entry>) => gaugeOf('batteryLevel', entry(...args))?.charge(3);
  expect(charge({ batteryLevel: 3, batteryLow: 0 })).toBeUndefined();
  expect(charge({ batteryLevel: 3, batteryLow: 0 }, { batteries: { batteryLevel: 'percent' } })).toBe(3);
  expect(charge({ batteryLevel: 3, 'other.batteryLow': 0 })).toBe(3);
});

it("converts by a name's unit from the first reading, but adds no field to `any` and removes none", () => {
  const meter = entry({ power_kw: 2, pv_w: 1, signal_strength_pct: 1 });
  for (const notes of [meter, {}]) expect(quantityOf('power_kw', notes)?.convert(2)).toBe(2_000);
  expect(quantityOf('pv_w', meter)).toBeUndefined();
  expect(quantityOf('signal_strength_pct', meter)?.name).toBe('signal_strength');
});

it('still matches a rule on a text that is now a number with a unit', () => {
  expect([5, 15].map((value) => levelOf({ operator: '==', limit: '5min' }, 0, value))).toEqual(['breach', 'clear']);
});
