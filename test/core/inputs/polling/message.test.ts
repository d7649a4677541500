import { expect, it } from 'vitest';
import { stateEncoder } from '../../../../core/inputs/polling/index.ts';
import { decodeMessage } from '../../../../core/protocol/index.ts';

const encode = stateEncoder([
  { name: 'power', unit: 'kW' },
  { name: 'energy', unit: 'kvarh', role: 'counter' },
  { name: 'water', unit: 'm3', role: 'counter' },
  { name: 'current', role: 'state' },
  { name: 'code', isText: true },
]);
const values = { power: 1.5, energy: 7, water: 12, current: true, code: '007' };
const decode = (payload: string) =>
  decodeMessage(
    { topic: 'mesh/v1/a/meter/state', payload: Buffer.from(payload), receivedMs: 1.8e12, account: 'meter' },
    { site: 'a', timeZone: 'UTC' },
  )[0]?.reading;

it('gives a poll the units, roles and types of its points', () => {
  const reading = decode(encode(values));
  expect(reading?.metrics).toEqual({
    power: 1_500,
    'energy (kvarh)': 7,
    water: 12,
    'current.state': true,
    code: '007',
  });
  expect(reading).toMatchObject({ units: { water: 'm3' }, roles: { water: 'counter', 'energy (kvarh)': 'counter' } });
  expect(reading?.timing).toBeUndefined();
});

it('marks the same fields unavailable after a failure, without showing the device as alive', () => {
  const reading = decode(encode(Object.fromEntries(Object.keys(values).map((name) => [name, null])), true));
  expect(reading).toMatchObject({ timing: 'unheard', unavailable: Object.keys(decode(encode(values))?.metrics ?? {}) });
});

it('stores anything else under that key as fields', () => {
  expect(Object.values(decode('{"a":1,"$declare":{"b":2}}')?.metrics ?? {})).toEqual([1, 2]);
});
