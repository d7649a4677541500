import type { History } from '../../model/types.ts';
import { api, queryString } from '../api.ts';
import { type Resource, useResource } from '../hooks.ts';
import { nowMs } from '../live.ts';

export interface Series {
  device: string;
  metric: string;
}

/** The last `spanMs`, which follows the clock, or a fixed range in wall ms. */
export type TimeRange = { spanMs: number } | { fromMs: number; toMs: number };

export interface Histories {
  fromMs: number;
  toMs: number;
  bucketMs: number;
  histories: History[];
}

const REFRESH_MS = { min: 3_000, max: 60_000 };

/** The stored means of each series, in at most `points` buckets. */
export function useHistories(series: readonly Series[], range: TimeRange, points = 600): Resource<Histories> {
  const load = async (signal: AbortSignal): Promise<Histories> => {
    const toMs = 'spanMs' in range ? Math.round(nowMs()) : range.toMs;
    const fromMs = 'spanMs' in range ? Math.max(0, toMs - range.spanMs) : range.fromMs;
    const histories = await Promise.all(
      series.map(({ device, metric }) =>
        api<History>(`/api/history${queryString({ device, metric, fromMs, toMs, points })}`, { signal }),
      ),
    );
    return { fromMs, toMs, bucketMs: histories[0]!.bucketMs, histories };
  };
  const refreshMs =
    'spanMs' in range ? Math.min(REFRESH_MS.max, Math.max(REFRESH_MS.min, range.spanMs / 300)) : undefined;
  return useResource(series.length === 0 ? undefined : JSON.stringify([series, range, points]), load, refreshMs);
}
