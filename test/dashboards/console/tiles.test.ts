import { expect, it, vi } from 'vitest';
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
  devices.decoded('meter', { readings: 1, values: { energy: 7 } }, NOW);
  const values = [
    [MIDNIGHT_MS - 900_000, 1, -30, 40],
    [MIDNIGHT_MS, 2, -1.5, 3],
    [MIDNIGHT_MS + 900_000, 3, 2, 9.5],
  ];
  const query = vi.fn(async (_: string) => [{ tags: { device: 'a' }, values }] as unknown as Series[]);
  const reader = { query } as unknown as EngineReader;
  const tiles = new Tiles({
    site: 'home',
    devices,
    store: { extremes: (range, ...rest) => readExtremes(reader, { ...range, measurement: 'reading' }, ...rest) },
    gateways: { read: async () => ({ timeZone: 'Asia/Kathmandu' }) as never },
    clock: Object.assign(new VirtualClock(), { wallMs: () => NOW_MS }),
  });
  return { tiles, query };
}

it("takes the extremes since the site's midnight from one query for the devices asked for", async () => {
  const { tiles, query } = site();
  const day = { metric: 'temperature', fromMs: MIDNIGHT_MS, toMs: MIDNIGHT_MS + 86_400_000 };
  expect((await tiles.of(['a', 'b', 'meter', 'unknown'])).map((tile) => [tile.row.id, tile.day])).toEqual([
    ['a', { ...day, low: -1.5, high: 9.5, trend: [1, 2, 3] }],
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
