import { expect, it } from 'vitest';
import { keepFirstUnits } from '../../../../gateway/devices/registry/index.ts';
import { decoder } from '../../../core/inputs/support.ts';

const read = (x: string) => decoder()('mesh/v1/home/d/state', { a: { x } })[0]?.reading;

it.each([
  ['12500 L', 'a.x', 12.5, 'm3', 1],
  ['12 m³', 'a.x', 12, 'm3', 0],
  ['150 kWh', 'a.x (kWh)', 150, 'kWh', 1],
])('stores %s, after a value in m3, as %s', (text, name, value, unit, issueCount) => {
  const reading = read(text)!;
  keepFirstUnits(
    reading,
    'd',
    () => 'm3',
    () => undefined,
  );
  expect([reading.metrics, reading.units]).toEqual([{ [name]: value }, { [name]: unit }]);
  expect(reading.issues ?? []).toHaveLength(issueCount);
});

it.each<[string, object, number]>([
  ['12 L', { unit: 'L' }, 12],
  ['12 m3', { unit: 'L' }, 12],
  ['12 hL', { unit: 'L' }, 1_200],
  ['12 kWh', { unit: 'kWh' }, 12],
  ['12 L', { unit: 'L', scale: 1.02 }, 12],
  ['12 L', { unit: 'L', scale: 1_000 }, 0.012],
])('takes %s, after a value in m3 and with the setting %j, for the raw value %d', (text, setting, value) => {
  const reading = read(text)!;
  keepFirstUnits(
    reading,
    'd',
    () => 'm3',
    () => setting,
  );
  expect(reading.metrics).toEqual({ 'a.x': value });
});

it.each(['L', 'kWh'])('names the command that corrects a first unit to %s', (unit) => {
  const reading = read(`12 ${unit}`)!;
  keepFirstUnits(
    reading,
    'd',
    () => 'm3',
    () => undefined,
  );
  expect(reading.issues?.[0]?.reason).toContain(`lattice metric set d a.x --unit ${unit}`);
});

it('converts to the unit that was set before the device stated one', () => {
  const reading = read('12 m3')!;
  keepFirstUnits(
    reading,
    'd',
    () => undefined,
    () => ({ unit: 'L' }),
  );
  expect(reading.metrics).toEqual({ 'a.x': 12_000 });
});
