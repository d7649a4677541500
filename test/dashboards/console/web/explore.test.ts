import { describe, expect, it } from 'vitest';
import { firstSeries, rangeParams, viewOf } from '../../../../dashboards/console/web/pages/explore/view.ts';

describe('the view in the URL', () => {
  const view = (search: string) => viewOf(new URLSearchParams(search));

  it('has devices, metrics and a range of any length', () => {
    expect(view('device=a&device=b&device=a&metric=co2&range=1000d')).toEqual({
      devices: ['a', 'b'],
      metrics: ['co2'],
      faults: [],
      isChosen: true,
      isCompared: false,
      range: { spanMs: 86_400_000_000 },
      preset: '1000d',
    });
    const { from, to } = rangeParams(1_000_000, 2_000_400);
    expect(view(`from=${from}&to=${to}`).range).toEqual({ fromMs: 1_000_000, toMs: 2_000_000 });
  });

  it.each(['range=soon', 'range=0h', 'from=2026-01-01', 'from=2026-02-01&to=2026-01-01', 'from=1&to=2'])(
    'reports %s and shows the last hour',
    (search) => expect(view(search)).toMatchObject({ range: { spanMs: 3_600_000 }, faults: [expect.any(String)] }),
  );

  it('reports devices past the limit', () => {
    const { devices, faults } = view([...'abcdefghi'].map((name) => `device=${name}`).join('&'));
    expect([devices.length, faults]).toEqual([8, ['Only the first 8 devices are shown.']]);
  });

  it('stops zooming at ten seconds and at 1970', () => {
    expect(rangeParams(-5e12, 1)).toMatchObject({ from: '1970-01-01T00:00:00Z', to: '1970-01-01T00:00:10Z' });
  });
});

it('opens with a measurement of an online device, and with a diagnostic only as a last resort', () => {
  const rows = [
    { id: 'new', state: 'silent', values: {} },
    { id: 'pi', state: 'online', values: { uptime: 5 } },
    { id: 'attic', state: 'offline', values: { temperature: 9 } },
    { id: 'cellar', state: 'online', values: { battery: 90, temperature: 4 } },
  ] as unknown as Parameters<typeof firstSeries>[0];
  expect([4, 3, 2, 1].map((count) => firstSeries(rows.slice(0, count)))).toEqual([
    { device: 'cellar', metric: 'temperature' },
    { device: 'attic', metric: 'temperature' },
    { device: 'pi', metric: 'uptime' },
    undefined,
  ]);
});
