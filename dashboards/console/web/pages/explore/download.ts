import type { DeviceRow } from '../../../model/types.ts';
import { fetchHistories } from '../../chart/index.ts';
import { shown } from '../../format.ts';
import { csvOf } from './csv.ts';
import type { View } from './view.ts';

/** The most points per series that /api/history returns. */
const POINTS = 2_000;
const REVOKE_MS = 60_000;

/** Saves the view as CSV, at a finer resolution than the charts have. */
export async function downloadCsv(
  { devices, metrics, range }: View,
  known: ReadonlyMap<string, DeviceRow>,
): Promise<void> {
  const series = devices.flatMap((device) => metrics.map((metric) => ({ device, metric })));
  const { fromMs, histories } = await fetchHistories(series, range, POINTS);
  const rows = histories.flatMap(({ device, metric, bucketMs, points }) => {
    const row = known.get(device);
    const { symbol } = shown(metric, 0, row?.units?.[metric]);
    const source = [device, row?.name ?? device, row?.area ?? '', metric];
    return points.map(([timeMs, mean]) => [new Date(timeMs).toISOString(), ...source, mean, symbol, bucketMs / 1_000]);
  });
  const csv = csvOf([['time', 'device', 'name', 'location', 'metric', 'mean', 'unit', 'interval_s'], ...rows]);
  const link = document.createElement('a');
  // Excel needs the byte order mark to read UTF-8.
  link.href = URL.createObjectURL(new Blob(['\uFEFF', csv], { type: 'text/csv;charset=utf-8' }));
  link.download = `lattice-${new Date(fromMs).toISOString().slice(0, 10)}.csv`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), REVOKE_MS);
}
