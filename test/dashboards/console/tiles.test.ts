import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { EngineReader, Series } from '../../../core/clients/store-client/index.ts';
import { type ExportEvent, eventLine } from '../../../core/history/index.ts';
import { readExtremes } from '../../../dashboards/console/feed/extremes.ts';
import { Tiles } from '../../../dashboards/console/feed/tiles.ts';
import { rowOf } from '../../../dashboards/console/model/device-row.ts';
import { visibleRow } from '../../../dashboards/console/model/scoped.ts';
import { SITE } from '../support/mesh.ts';

const NOW_MS = Date.parse('2026-03-10T08:00+05:45');
const MIDNIGHT_MS = Date.parse('2026-03-10T00:00+05:45');
const row = (device: string, metrics: Record<string, number>) =>
  rowOf({ site: SITE, device, state: 'online', metrics }, NOW_MS);
const [A, B] = [row('a', { battery: 9, temperature: 4 }), row('b', { battery: 9, temperature: 4 })];
const METER = row('meter', { energy: 7, rain: 3, pulses: 4 });

function site() {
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
  expect((await tiles.of([A, B, METER])).map((tile) => [tile.row.id, tile.day])).toEqual([
    ['a', { ...day, low: -1.5, high: 9.5, last24h: { low: -30, high: 40 }, trend: [1, 2, 3] }],
    ['b', { ...day, trend: [] }],
    ['meter', undefined],
  ]);
  expect(query.mock.calls).toEqual([[expect.stringContaining(`("device" = 'a' OR "device" = 'b')`)]]);
});

it('keeps the live values while the store is down', async () => {
  const { tiles, query } = site();
  query.mockRejectedValue(new Error('down'));
  expect(await tiles.of([A])).toEqual([{ row: expect.objectContaining({ values: { battery: 9, temperature: 4 } }) }]);
});

it("takes the site's day from one export, without hidden or unknown amounts", async () => {
  const { tiles, query, open } = site();
  const toMs = MIDNIGHT_MS + 86_400_000;
  const found = await tiles.of([A, visibleRow(METER, (_, metric) => metric !== 'rain')], ['amounts']);
  expect(found.map(({ amounts }) => amounts)).toEqual([
    undefined,
    [{ metric: 'energy', amount: 2.5, notes: 'partial', toMs }],
  ]);
  await tiles.of([A], ['amounts']);
  expect(open.mock.calls).toMatchObject([
    [{}, { body: { from: '2026-03-09T18:15:00.000Z', to: '2026-03-10T18:15:00.000Z' } }],
  ]);
  expect(query).not.toHaveBeenCalled();
});
