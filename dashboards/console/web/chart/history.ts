import type { History } from '../../model/types.ts';
import { api, queryString } from '../api.ts';
import { type Resource, useResource } from '../hooks.ts';
import { nowMs } from '../live.ts';

export interface Series {
  device: string;
  metric: string;
}

/** Either the last `spanMs` up to now, or a fixed range in wall ms. */
export type TimeRange = { spanMs: number } | { fromMs: number; toMs: number };

export interface Histories {
  fromMs: number;
  toMs: number;
  bucketMs: number;
  histories: History[];
}

const REFRESH_MS = { min: 3_000, max: 60_000 };

export function boundsOf(range: TimeRange): { fromMs: number; toMs: number } {
  if ('fromMs' in range) return range;
  const toMs = Math.round(nowMs());
  return { fromMs: Math.max(0, toMs - range.spanMs), toMs };
}

export async function fetchHistories(
  series: readonly Series[],
  range: TimeRange,
  points: number,
  signal?: AbortSignal,
): Promise<Histories> {
  const bounds = boundsOf(range);
  const histories = await Promise.all(
    series.map((each) => api<History>(`/api/history${queryString({ ...each, ...bounds, points })}`, { signal })),
  );
  return { ...bounds, bucketMs: histories[0]!.bucketMs, histories };
}

/** Loads histories as fetchHistories does, and refreshes them periodically if the range ends at the current time. */
export function useHistories(series: readonly Series[], range: TimeRange, points = 600): Resource<Histories> {
  const load = (signal: AbortSignal): Promise<Histories> => fetchHistories(series, range, points, signal);
  const refreshMs =
    'spanMs' in range ? Math.min(REFRESH_MS.max, Math.max(REFRESH_MS.min, range.spanMs / 300)) : undefined;
  return useResource(series.length === 0 ? undefined : JSON.stringify([series, range, points]), load, refreshMs);
}
