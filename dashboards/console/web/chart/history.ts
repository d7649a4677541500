import type { History } from '../../model/history.ts';
import { api, queryString } from '../api.ts';
import { type Resource, useResource } from '../hooks.ts';
import { nowMs } from '../live.ts';
import { useSite } from '../site.ts';
import { Store, useStore } from '../store.ts';
import type { TimeRange } from './figures.ts';

export interface Series {
  device: string;
  metric: string;
}

/** What every kind of chart needs. */
export interface PlotProps {
  metric: string;
  label: string;
  range: TimeRange;
  unit?: string | undefined;
  /** Names the range where it is not the page's, such as `these 14 days`. */
  period?: string | undefined;
  /** Also shows the period of the same length before the range. */
  isCompared?: boolean | undefined;
  onZoom?: ((fromMs: number, toMs: number) => void) | undefined;
}

interface HistoryOptions extends Pick<PlotProps, 'isCompared'> {
  site?: string | undefined;
  points: number;
  values?: 'text' | undefined;
}

export interface Histories {
  fromMs: number;
  toMs: number;
  bucketMs: number;
  histories: History[];
  previous: History[];
}

const REFRESH_MS = { min: 3_000, max: 60_000 };
const revision = new Store(0);

export const reloadCharts = (): void => revision.set(revision.value + 1);

export function boundsOf(range: TimeRange): { fromMs: number; toMs: number } {
  if ('fromMs' in range) return range;
  const toMs = Math.round(nowMs());
  return { fromMs: Math.max(0, toMs - range.spanMs), toMs };
}

export async function fetchHistories(
  series: readonly Series[],
  range: TimeRange,
  { isCompared, ...options }: HistoryOptions,
  signal?: AbortSignal,
): Promise<Histories> {
  const { fromMs, toMs } = boundsOf(range);
  const load = (bounds: { fromMs: number; toMs: number }): Promise<History[]> =>
    Promise.all(
      series.map((each) => api<History>(`/api/history${queryString({ ...each, ...bounds, ...options })}`, { signal })),
    );
  const before = { fromMs: Math.max(0, 2 * fromMs - toMs), toMs: fromMs - 1 };
  const [histories, previous] = await Promise.all([
    // The route includes `toMs`.
    load({ fromMs, toMs: toMs - 1 }),
    isCompared && fromMs > 1 ? load(before) : [],
  ]);
  return { fromMs, toMs, bucketMs: histories[0]!.bucketMs, histories, previous };
}

/** Loads histories as fetchHistories does, and refreshes them periodically if the range ends at the current time. */
export function useHistories(series: readonly Series[], range: TimeRange, given: HistoryOptions): Resource<Histories> {
  const options = { ...given, site: useSite() };
  const refreshMs =
    'spanMs' in range ? Math.min(REFRESH_MS.max, Math.max(REFRESH_MS.min, range.spanMs / 300)) : undefined;
  return useChartData([series, range, options], refreshMs, (signal) => fetchHistories(series, range, options, signal));
}

/** A resource that `reloadCharts` loads again. */
export function useChartData<Data>(
  key: unknown,
  refreshMs: number | undefined,
  load: (signal: AbortSignal) => Promise<Data>,
): Resource<Data> {
  return useResource(JSON.stringify([key, useSite(), useStore(revision)]), load, refreshMs);
}
