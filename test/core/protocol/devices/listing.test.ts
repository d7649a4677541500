import { expect, it } from 'vitest';
import { type ListedDevice, searched, sortedDevices } from '../../../../core/protocol/devices/listing.ts';
import { deviceMetaSchema } from '../../../../core/protocol/index.ts';

const DEVICES: ListedDevice[] = [
  { device: 'a', location: 'Store 01', attributes: { type: 'Freezer' }, lastSeenMs: 1 },
  { device: 'b', location: 'store 01', label: 'Chiller 02', lastSeenMs: 2 },
  { device: 'c01', location: 'Store 02', attributes: { type: 'oven' } },
  { device: 'd', location: 'Store 010' },
  { device: 'e', meta: deviceMetaSchema.parse({ name: 'Van', software: '1.2.7' }) },
];
const FACTS = {
  stateOf: ({ device }: ListedDevice) => (device === 'd' ? 'silent' : 'online'),
  intervalMsOf: () => undefined,
  alarms: new Map([['e', 0]]),
};
const namesOf = (devices: ListedDevice[]): string => devices.map(({ device }) => device).join(' ');

it.each([
  ['Store 01', 'a b'],
  ['Store 0', 'a b c01 d'],
  ['Store 02', 'c01'],
  ['oven Store 01', ''],
  ['freezer', 'a'],
  ['1.2.7', 'e'],
  ['firmware=1.2*', 'e'],
  ['type=freezer location=Store 01', 'a'],
  ['store type!=*', 'b d'],
])('finds %j: %s', (query, expected) => expect(namesOf(searched(DEVICES, query))).toBe(expected));

it.each([
  ['name', 'asc', 'a c01 b d e'],
  ['location', 'desc', 'd c01 a b e'],
  ['lastSeen', 'desc', 'b a c01 d e'],
  ['state', 'asc', 'd a b c01 e'],
  ['worst', 'asc', 'e d a c01 b'],
] as const)('sorts by %s, %s: %s', (sort, order, expected) =>
  expect(namesOf(sortedDevices(DEVICES, sort, order, FACTS))).toBe(expected),
);

it('sorts names as a numeric collator does', () => {
  const names = 'd10 D2 d009 d d_1 d-1 d.1 da d0 d1b d1-b 10 9 Z'.split(' ');
  const sorted = sortedDevices(
    names.map((device) => ({ device })),
    'id',
    'asc',
    FACTS,
  );
  expect(namesOf(sorted)).toBe(names.sort(new Intl.Collator('en', { numeric: true }).compare).join(' '));
});
