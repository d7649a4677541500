import type { TimeRange } from '../../chart/index.ts';

export const DEVICES_MAX = 8;
export const METRICS_MAX = 6;
const SPAN_MS_MIN = 10_000;
/** The latest time that /api/history accepts. */
const TIME_MS_MAX = 9e12;
const UNIT_MS = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 } as const;
const DEFAULT_RANGE = '1h';

/** The page's state, all of which is in the URL. */
export interface View {
  devices: string[];
  metrics: string[];
  range: TimeRange;
  /** The `range` parameter, such as `24h`; undefined for a fixed range. */
  preset: string | undefined;
  /** Messages about ignored URL parameters. */
  faults: string[];
}

export function viewOf(params: URLSearchParams): View {
  const faults: string[] = [];
  const list = (name: string, max: number): string[] => {
    const values = [...new Set(params.getAll(name))].filter((value) => value !== '');
    if (values.length > max) faults.push(`Only the first ${max} ${name}s are shown.`);
    return values.slice(0, max);
  };
  const lists = { devices: list('device', DEVICES_MAX), metrics: list('metric', METRICS_MAX), faults };
  const [from, to] = [params.get('from'), params.get('to')];
  if (from !== null || to !== null) {
    const [fromMs, toMs] = [timeOf(from), timeOf(to)];
    if (isValidRange(fromMs, toMs)) return { ...lists, range: { fromMs, toMs }, preset: undefined };
    faults.push('"from" and "to" in the address must be ISO 8601 times from 1970 on, with "from" first.');
  }
  const preset = params.get('range') ?? DEFAULT_RANGE;
  const [, amount, unit] = /^([1-9]\d{0,5})([smhdw])$/.exec(preset) ?? [];
  if (unit !== undefined) {
    return { ...lists, range: { spanMs: Number(amount) * UNIT_MS[unit as keyof typeof UNIT_MS] }, preset };
  }
  faults.push('"range" in the address must be a duration such as 15m, 24h or 90d.');
  return { ...lists, range: { spanMs: UNIT_MS.h }, preset: DEFAULT_RANGE };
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
