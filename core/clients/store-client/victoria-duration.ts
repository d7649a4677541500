import { DAY_MS } from '../../base/time/units.ts';

const MONTH_MS = 31 * DAY_MS;
/** `i` counts query steps, which are zero in a flag. */
const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: DAY_MS, w: 7 * DAY_MS, y: 365 * DAY_MS, i: 0 };
const MONTHS = /^(\+?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)M?$/;
const PART = /(-?)(\d+\.?\d*|\.\d+)(ms|[smhdwyi])/g;

/**
 * A duration flag of VictoriaMetrics, as its lib/flagutil/duration.go reads it: months as `12` or `12M`, or else a sum of parts in
 * either case, such as `1y2w`, where a minus subtracts all that follows. Undefined if it cannot be read.
 */
export function flagDurationMs(text: string = ''): number | undefined {
  const months = MONTHS.exec(text)?.[1];
  if (months !== undefined) return Number(months) * MONTH_MS;
  const parts = text.toLowerCase();
  if (text === '' || text.endsWith('M') || parts.replace(PART, '') !== '') return undefined;
  let [totalMs, sign] = [0, 1];
  for (const [, minus, amount, unit] of parts.matchAll(PART)) {
    if (minus && Number(amount) > 0) sign = -1;
    totalMs += sign * Number(amount) * UNIT_MS[unit as keyof typeof UNIT_MS];
  }
  return totalMs < 0 ? undefined : totalMs;
}
