import { expect, it } from 'vitest';
import { deviceMetaSchema } from '../../../core/protocol/index.ts';
import { DeviceTable } from '../../../dashboards/console/model/devices.ts';
import type { DeviceView } from '../../../dashboards/console/model/types.ts';

const NOW = { wallMs: 0, monotonicMs: 0 };
const table = new DeviceTable();
table.describe('a', { location: 'Store 01', attributes: { type: 'Freezer' } }, NOW);
table.describe('b', { location: 'store 01', label: 'Chiller 02' }, NOW);
table.describe('c01', { location: 'Store 02', attributes: { type: 'oven' } }, NOW);
table.describe('d', { location: 'Store 010' }, NOW);
table.meta('e', deviceMetaSchema.parse({ name: 'Van', software: '1.2.7' }), NOW);
for (const id of ['a', 'b']) table.decoded(id, { readings: 1, values: { t: 1 } }, NOW);

it.each<[Partial<DeviceView>, string]>([
  [{ query: 'Store 01' }, 'a b'],
  [{ query: 'Store 0' }, 'a b c01 d'],
  [{ query: 'Store 02' }, 'c01'],
  [{ query: 'oven Store 01' }, ''],
  [{ query: 'Store 01', show: 'never' }, ''],
  [{ query: 'freezer' }, 'a'],
  [{ query: '1.2.7' }, 'e'],
  [{ query: 'firmware=1.2*' }, 'e'],
  [{ query: 'type=freezer location=Store 01' }, 'a'],
  [{ query: 'store type!=*' }, 'b d'],
  [{ location: ' ' }, 'e'],
  [{ location: 'STORE 01', sort: 'worst' }, 'b a'],
  [{ show: 'alarm' }, 'b'],
  [{ battery: 'low' }, 'a'],
])('finds %j: %s', (view, expected) => {
  const found = { alarms: new Map([['b', 0]]), batteries: new Set(['a']) };
  const { rows } = table.list({ query: '', show: 'all', limit: 10, ...view }, NOW, undefined, found);
  expect(rows.map(({ id }) => id).join(' ')).toBe(expected);
});
