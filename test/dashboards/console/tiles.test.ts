import { expect, it, vi } from 'vitest';
import { type ExportEvent, eventLine } from '../../../core/history/index.ts';
import { SIMULATOR } from '../../../core/protocol/index.ts';
import type { EngineReader, Series } from '../../../core/store-client/index.ts';
import { VirtualClock } from '../../../core/time/index.ts';
import { readExtremes } from '../../../dashboards/console/feed/extremes.ts';
import { Tiles } from '../../../dashboards/console/feed/tiles.ts';
import { DeviceTable } from '../../../dashboards/console/model/devices.ts';

const NOW_MS = Date.parse('2026-03-10T08:00+05:45');
const MIDNIGHT_MS = Date.parse('2026-03-10T00:00+05:45');
const NOW = { wallMs: NOW_MS, monotonicMs: 0 };

function site() {
  const devices = new DeviceTable();
  for (const id of ['a', 'b', 'hidden'])
    devices.decoded(id, { readings: 1, values: { battery: 9, temperature: 4 } }, NOW);
  devices.decoded('meter', { readings: 1, values: { energy: 7, rain: 3, pulses: 4 } }, NOW);
  const values = [
    [MIDNIGHT_MS - 900_000, 1, -30, 40],
    [MIDNIGHT_MS, 2, -1.5, 3],
    [MIDNIGHT_MS + 900_000, 3, 2, 9.5],
  ];
  const query = vi.fn(async (_: string) => [{ tags: { device: 'a' }, values }] as unknown as Series[]);
  const reader = { query } as unknown as EngineReader;
  const amount = (device: string, metric: string, value: number | null) => [
    MIDNIGHT_MS,
    device,
    metric,
    null,
    null,
    null,
    null,
    value,
    '',
    'partial',
  ];
  const rows = [amount('meter', 'energy', 2.5), amount('meter', 'rain', 1), amount('meter', 'pulses', null)];
  const events = [
    { type: 'rows', done: 0, rows },
    { type: 'end', warnings: [] },
  ] as ExportEvent[];
  const open = vi.fn(async (..._: unknown[]) => new Response(events.map(eventLine).join('')));
  const tiles = new Tiles({
    site: 'home',
    devices,
    store: { extremes: (range, ...rest) => readExtremes(reader, { ...range, measurement: 'reading' }, ...rest) },
    gateways: { open },
    settings: { current: { timeZone: 'Asia/Kathmandu', trustedProxies: [] }, refresh: async () => {} },
    clock: Object.assign(new VirtualClock(), { wallMs: () => NOW_MS }),
  });
  return { tiles, query, open };
}

it("takes the extremes since the site's midnight and over 24 hours from one query for the devices asked for", async () => {
  const { tiles, query } = site();
  const day = { metric: 'temperature', fromMs: MIDNIGHT_MS, toMs: MIDNIGHT_MS + 86_400_000 };
  expect((await tiles.of(['a', 'b', 'meter', 'unknown'])).map((tile) => [tile.row.id, tile.day])).toEqual([
    ['a', { ...day, low: -1.5, high: 9.5, last24h: { low: -30, high: 40 }, trend: [1, 2, 3] }],
    ['b', { ...day, trend: [] }],
    ['meter', undefined],
  ]);
  expect(query.mock.calls).toEqual([[expect.stringContaining(`("device" = 'a' OR "device" = 'b')`)]]);
});

it('keeps the live values while the store is down', async () => {
  const { tiles, query } = site();
  query.mockRejectedValue(new Error('down'));
  expect(await tiles.of(['a'])).toEqual([{ row: expect.objectContaining({ values: { battery: 9, temperature: 4 } }) }]);
});

it('moves the sparkline to a more important metric that arrives later', () => {
  const devices = new DeviceTable();
  for (const [second, values] of [{ battery: 9 }, { battery: 8 }, { temperature: 4 }, { temperature: 5 }].entries())
    devices.decoded(
      'a',
      { readings: 1, values: values as Record<string, number> },
      { ...NOW, monotonicMs: second * 1_000 },
    );
  expect(devices.row('a', NOW)?.spark).toEqual({ metric: 'temperature', values: [4, 5] });
});

it("takes the site's day from one export, without hidden or unknown amounts", async () => {
  const { tiles, query, open } = site();
  const toMs = MIDNIGHT_MS + 86_400_000;
  const found = await tiles.of(['a', 'meter'], (_, metric) => metric !== 'rain', ['amounts']);
  expect(found.map(({ amounts }) => amounts)).toEqual([
    undefined,
    [{ metric: 'energy', amount: 2.5, notes: 'partial', toMs }],
  ]);
  await tiles.of(['a'], undefined, ['amounts']);
  expect(open.mock.calls).toMatchObject([
    [{}, { body: { from: '2026-03-09T18:15:00.000Z', to: '2026-03-10T18:15:00.000Z' } }],
  ]);
  expect(query).not.toHaveBeenCalled();
});

it('keeps spellings of a location together, and folds only simulated devices without one', () => {
  const devices = new DeviceTable();
  for (const id of ['a', 'test'])
    devices.meta(id, { name: id, model: '', source: 'simulated', manufacturer: SIMULATOR, area: 'Attic' }, NOW);
  for (const [id, location] of Object.entries({ a: 'Barn', b: 'barn', c: 'Barn' }))
    devices.describe(id, { location }, NOW);
  const ids = (tests?: 'omit' | 'last') =>
    devices
      .list({ query: '', show: 'all', sort: 'location', limit: 9, tests }, NOW)
      .rows.map(({ id }) => id)
      .join();
  expect([ids(), ids('omit'), ids('last')]).toEqual(['test,a,b,c', 'a,b,c', 'a,b,c,test']);
  expect(devices.counts(NOW)).toMatchObject({ total: 4, tests: 1 });
  expect(devices.counts(NOW, (id) => id !== 'test').tests).toBeUndefined();
});
