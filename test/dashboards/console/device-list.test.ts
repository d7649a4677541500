import { expect, it } from 'vitest';
import { deviceMetaSchema } from '../../../core/protocol/index.ts';
import { DeviceRoster } from '../../../dashboards/console/feed/roster.ts';
import { DeviceTable } from '../../../dashboards/console/model/devices.ts';
import type { DeviceView } from '../../../dashboards/console/model/types.ts';

const at = (ms: number) => ({ wallMs: ms, monotonicMs: ms });

function site() {
  const table = new DeviceTable();
  for (const [index, id] of ['d10', 'd2', 'd1'].entries())
    table.decoded(id, { readings: 1, values: { t: 1 } }, at(index));
  table.meta('d1', deviceMetaSchema.parse({ name: 'Porch', area: 'Garden' }), at(3));
  table.describe('d3', { label: 'Freezer', location: 'Cellar' }, at(3));
  const list = (view: Partial<DeviceView>) => table.list({ query: '', show: 'all', limit: 10, ...view }, at(4));
  return {
    table,
    list,
    ids: (view: Partial<DeviceView>) =>
      list(view)
        .rows.map(({ id }) => id)
        .join(' '),
  };
}

it.each<[Partial<DeviceView>, string]>([
  [{}, 'd1 d2 d3 d10'],
  [{ order: 'desc' }, 'd10 d3 d2 d1'],
  [{ sort: 'name' }, 'd2 d10 d3 d1'],
  [{ sort: 'location' }, 'd3 d1 d2 d10'],
  [{ sort: 'location', order: 'desc' }, 'd1 d3 d2 d10'],
  [{ sort: 'lastSeen', order: 'desc' }, 'd1 d2 d10 d3'],
  [{ sort: 'state' }, 'd3 d1 d2 d10'],
  [{ query: 'cellar FREEZER' }, 'd3'],
  [{ ids: 'd1,d2,gone' }, 'd1 d2'],
])('lists %j as %s', (view, expected) => expect(site().ids(view)).toBe(expected));

it('lists a device without a reading under one state, as the gateway does', () => {
  const { table, ids } = site();
  table.meta('described', deviceMetaSchema.parse({ name: 'New' }), at(3));
  table.availability('gone', 'offline', at(3));
  expect([ids({ show: 'never' }), ids({ show: 'silent' }), ids({ show: 'offline' })]).toEqual([
    'd3 described',
    '',
    'gone',
  ]);
  expect(table.counts(at(4))).toMatchObject({ total: 6, silent: 0, offline: 1 });
});

it('sorts before it pages, and counts every match', () => {
  const { list } = site();
  expect(list({ sort: 'name', offset: 1, limit: 2 })).toMatchObject({
    matched: 4,
    rows: [{ id: 'd10' }, { id: 'd3' }],
  });
  expect(list({ offset: 4 })).toEqual({ matched: 4, rows: [] });
});

it("prefers an operator's label and location to what the device reports, until they are cleared", () => {
  const { table, ids } = site();
  expect(ids({ sort: 'name' })).toBe('d2 d10 d3 d1');
  table.describe('d1', { label: 'Attic', location: 'Roof' }, at(4));
  expect(table.row('d1', at(4))).toMatchObject({ name: 'Attic', area: 'Roof' });
  expect(ids({ sort: 'name' })).toBe('d1 d2 d10 d3');
  table.describe('d1', {}, at(4));
  expect(table.row('d1', at(4))).toMatchObject({ name: 'Porch', area: 'Garden' });
  expect(ids({ query: 'attic' })).toBe('');
});

it.each([
  ['before', ['hub', 'hub.porch']],
  ['after', ['hub.porch', 'hub']],
])('counts no hub as a device, if its account is listed %s its devices', (_, ids) => {
  const table = new DeviceTable();
  for (const id of ids) table.availability(id, 'online', at(0));
  table.decoded('hub.porch', { readings: 1, values: { t: 1 } }, at(0));
  expect(table.counts(at(1))).toMatchObject({ total: 1, online: 1, silent: 0, offline: 0 });
  expect(table.row('hub', at(1))?.isHub).toBe(true);
  expect(table.list({ query: '', show: 'silent', limit: 10 }, at(1)).rows).toEqual([]);
  table.availability('hub', 'offline', at(1));
  expect(table.counts(at(1))).toMatchObject({ total: 2, offline: 1 });
});

it('shows a device with a firing `silent` alert as silent, until its next reading', async () => {
  const { table } = site();
  const alert = (rule: string, device: string, state: string) => ({
    rule,
    device,
    state,
    sinceMs: 2,
    firedAtMs: 3,
    isSilenced: false,
  });
  const view = {
    rules: [
      { name: 'quiet', when: 'silent' },
      { name: 'hot', when: 'temperature > 30' },
    ],
    active: [alert('quiet', 'd1', 'firing'), alert('quiet', 'd2', 'pending'), alert('hot', 'd10', 'firing')],
  };
  await new DeviceRoster({ devices: table, gateways: { read: async () => view } } as never).pollAlerts();
  expect(['d1', 'd2', 'd10'].map((id) => table.row(id, at(4))?.state)).toEqual(['silent', 'online', 'online']);
  table.decoded('d1', { readings: 1, values: { t: 1 } }, at(5));
  expect(table.row('d1', at(5))?.state).toBe('online');
});

it('marks a device that is put away, and does not count it as silent', async () => {
  const [{ table }, later, view] = [site(), at(86_400_000), { rules: [], active: [], away: ['d2'] }];
  const roster = new DeviceRoster({ devices: table, gateways: { read: async () => view } } as never);
  await roster.pollAlerts();
  expect([table.row('d2', later)?.isAway, table.counts(later).silent]).toEqual([true, 2]);
  view.away = [];
  await roster.pollAlerts();
  expect([table.row('d2', later)?.isAway, table.counts(later).silent]).toEqual([undefined, 3]);
});

it('merges changed labels into those that it has, and replaces them with a whole list', async () => {
  const { table, ids } = site();
  let response: object;
  const gateways = { read: async () => response };
  const clock = { wallMs: () => 4, monotonicMs: () => 4 };
  const roster = new DeviceRoster({ devices: table, gateways, clock, directory: { records: new Map() } } as never);
  const inShed = async (names: string[], more: object = {}) => {
    response = { revision: 1, labels: names.map((name) => [name, { location: 'Shed' }]), ...more };
    await roster.poll();
    return ids({ query: 'Shed' });
  };
  expect(await inShed(['d1'])).toBe('d1');
  expect(await inShed(['d2'], { isPartial: true })).toBe('d1 d2');
  expect(await inShed([], { isPartial: true, labels: [['d1', {}]] })).toBe('d2');
  expect(await inShed(['d10'])).toBe('d10');
});
