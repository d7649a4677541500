import { parseDuration } from '../../../../../core/base/time/duration.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../../core/base/time/units.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import type { TimeRange } from '../../chart/index.ts';

export const DEVICES_MAX = 8;
export const METRICS_MAX = 6;
const SPAN_MS_MIN = 10_000;
/** The latest time that /api/history accepts. */
const TIME_MS_MAX = 9e12;
const DEFAULT_RANGE = '1h';
/** Each first range, with the longest interval between readings that it suits, and the greatest age of the last reading. */
const FIRST_RANGES = [
  ['15m', 7_000, 10 * MINUTE_MS],
  ['1h', 25_000, 45 * MINUTE_MS],
  ['24h', 45 * MINUTE_MS, 18 * HOUR_MS],
  ['7d', 5 * HOUR_MS, 5 * DAY_MS],
  ['30d', 3 * DAY_MS, 25 * DAY_MS],
] as const;

/** The page's state, all of which is in the URL. */
export interface View {
  devices: string[];
  metrics: string[];
  range: TimeRange;
  /** The `range` parameter, such as `24h`; undefined for a fixed range. */
  preset: string | undefined;
  /** Whether the URL has a range. */
  isChosen: boolean;
  isCompared: boolean;
  /** Messages about ignored URL parameters. */
  faults: string[];
}

/** The shortest range that shows some dozens of readings of each device, and its last one. An unknown interval counts as a minute. */
export function firstRange(
  rows: readonly (Pick<DeviceRow, 'intervalMs' | 'lastSeenMs'> & { importedUntilMs?: number | undefined })[],
  nowMs: number,
): string {
  const suits = ([, intervalMsMax, ageMsMax]: (typeof FIRST_RANGES)[number]): boolean =>
    rows.every(
      (row) =>
        (row.intervalMs ?? MINUTE_MS) <= intervalMsMax &&
        nowMs - (row.lastSeenMs ?? row.importedUntilMs ?? nowMs) <= ageMsMax,
    );
  return rows.length === 0 ? DEFAULT_RANGE : (FIRST_RANGES.find(suits)?.[0] ?? '365d');
}

/** The series that Explore opens with: the main measurement of the first device that has one, preferably an online device. */
export function firstSeries(rows: readonly DeviceRow[]): { device: string; metric: string } | undefined {
  const all = rows.flatMap((row) =>
    orderMetrics(row)
      .slice(0, 1)
      .map(({ metric, kind, isDiagnostic }) => ({
        series: { device: row.id, metric },
        rank: 4 * +isDiagnostic + 2 * +(row.state !== 'online') + +(kind !== 'gauge'),
      })),
  );
  return all.sort((a, b) => a.rank - b.rank)[0]?.series;
}

export function viewOf(params: URLSearchParams, defaultRange = DEFAULT_RANGE): View {
  const faults: string[] = [];
  const list = (name: string, max: number): string[] => {
    const values = [...new Set(params.getAll(name))].filter((value) => value !== '');
    if (values.length > max) faults.push(`Only the first ${max} ${name}s are shown.`);
    return values.slice(0, max);
  };
  const flags = { isChosen: params.has('range') || params.has('from'), isCompared: params.has('compare') };
  const lists = { ...flags, devices: list('device', DEVICES_MAX), metrics: list('metric', METRICS_MAX), faults };
  const [from, to] = [params.get('from'), params.get('to')];
  if (from !== null || to !== null) {
    const [fromMs, toMs] = [timeOf(from), timeOf(to)];
    if (isValidRange(fromMs, toMs)) return { ...lists, range: { fromMs, toMs }, preset: undefined };
    faults.push('"from" and "to" in the address must be ISO 8601 times from 1970 on, with "from" first.');
  }
  const preset = params.get('range') ?? defaultRange;
  const spanMs = parseDuration(preset);
  if (spanMs >= 1_000 && spanMs <= TIME_MS_MAX) return { ...lists, range: { spanMs }, preset };
  faults.push('"range" in the address must be a duration such as 15m, 24h or 90d.');
  return { ...lists, range: { spanMs: HOUR_MS }, preset: DEFAULT_RANGE };
}

export function isValidRange(fromMs: number, toMs: number): boolean {
  return fromMs >= 0 && fromMs < toMs && toMs <= TIME_MS_MAX;
}

/** The URL parameters of a fixed range, in whole seconds and widened to the shortest span. */
export function rangeParams(fromMs: number, toMs: number): { from: string; to: string; range: undefined } {
  const clamp = (ms: number, low: number, high: number): number =>
    Math.min(high, Math.max(low, Math.round(ms / 1_000) * 1_000));
  const startMs = clamp(fromMs, 0, TIME_MS_MAX - SPAN_MS_MIN);
  const endMs = clamp(toMs, startMs + SPAN_MS_MIN, TIME_MS_MAX);
  const iso = (ms: number): string => new Date(ms).toISOString().replace('.000', '');
  return { from: iso(startMs), to: iso(endMs), range: undefined };
}

/** Parses an ISO date, or returns NaN. The pattern is needed because Date.parse would find a date in almost any text. */
function timeOf(text: string | null): number {
  return text !== null && /^\d{4}-\d\d-\d\d(T|$)/.test(text) ? Date.parse(text) : Number.NaN;
}
