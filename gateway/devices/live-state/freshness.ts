import { type Pace, UNKNOWN_PACE } from '../../../core/liveness/index.ts';
import { interned } from '../../../core/structures/index.ts';
import { HOUR_MS, MINUTE_MS } from '../../../core/time/units.ts';
import type { Arrival, LiveDevice } from '../registry/index.ts';

/**
 * The saved form of a device's arrivals. An arrival's time is listed only while it is late or another gateway's; otherwise the device's
 * stands for it. So the value does not change while all is well, and is not replicated again. Releases up to 0.5.0 know only the first two
 * items: the age at which the device's numbers go stale, which is three intervals, and the metrics that differ from it.
 */
export type Freshness = [
  limitMs: number,
  exceptions: Record<string, [limitMs: number, seenMs?: number]>,
  arrivals?: readonly Arrival[],
];

/** A device in the CRDT state. */
export interface SavedDevice {
  metrics: () => string[];
  seenMs: number | undefined;
  freshness: Freshness | undefined;
  /** What the alert rules of 0.5.0 had learned. */
  reporting?: { gapMs?: number; evidence?: number; repeats?: boolean; pause?: Pace['night'] } | undefined;
}

/** The limits that 0.5.0 saved for an unknown interval, and for any gap of an hour or more. */
const OLD_LIMIT_MS = { unknown: 75 * MINUTE_MS, max: 3 * HOUR_MS };
const SLOW_HOURS = [4, 6, 8, 12, 24];
/** Metrics are late once their device has reported without them for this many of their intervals, within these limits. */
const LATE = { intervals: 1.5, msMin: 5_000, msMax: 20 * MINUTE_MS };

export const isLate = (lagMs: number, { intervalMs }: Pace): boolean =>
  lagMs > Math.min(Math.max(LATE.msMin, LATE.intervals * intervalMs), LATE.msMax);

export function savedArrivals({ metrics, freshness, reporting }: SavedDevice): readonly Arrival[] {
  if (freshness === undefined && !reporting?.gapMs) return [{ metrics: metrics(), pace: UNKNOWN_PACE }];
  const [usualMs = OLD_LIMIT_MS.unknown, exceptions = {}, arrivals] = freshness ?? [];
  if (arrivals !== undefined) return arrivals;
  const { gapMs = 0, evidence = 0, repeats = false, pause } = reporting ?? {};
  const usual: [number, number?] = [usualMs];
  const groups = Map.groupBy(metrics(), (metric) => (Object.hasOwn(exceptions, metric) && exceptions[metric]) || usual);
  return Array.from(groups, ([[limitMs, seenMs], names]) => {
    // A long gap may have been an outage, so a slow sensor's interval is measured again, unless it is a usual setting.
    const slowMs = SLOW_HOURS.map((hours) => hours * HOUR_MS).find(
      (ms) => evidence >= 4 && Math.abs(gapMs / ms - 1) < 0.02,
    );
    const intervalMs = limitMs >= OLD_LIMIT_MS.max ? (slowMs ?? 0) : limitMs === OLD_LIMIT_MS.unknown ? 0 : limitMs / 3;
    const longMs = Math.round(Math.min(gapMs, HOUR_MS));
    const pace = {
      intervalMs,
      gaps: Math.sign(intervalMs),
      longMs,
      isPeriodic: intervalMs > 0 && evidence >= 4,
      repeats,
    };
    return { metrics: names, pace: { ...pace, ...(pause && { night: pause }) }, ...(seenMs && { seenMs }) };
  });
}

/** Updates the saved freshness with what this process has ingested. Returns the saved one in the usual case that nothing has changed. */
export function freshnessOf(
  device: Pick<LiveDevice, 'lastSeenMs' | 'arrivals'>,
  saved: SavedDevice,
): Freshness | undefined {
  const { lastSeenMs = 0 } = device;
  const [own, known] = [device.arrivals(), savedArrivals(saved)];
  const isSaved = ({ metrics, pace, seenMs }: Required<Arrival>, at: number): boolean =>
    known[at]?.pace === pace &&
    known[at].seenMs === (isLate(lastSeenMs - seenMs, pace) ? seenMs : undefined) &&
    known[at].metrics.length === metrics.length &&
    metrics.every((metric, index) => known[at]?.metrics[index] === metric);
  if (own.length === known.length && own.every(isSaved)) return saved.freshness;

  const isClockSetBack = (saved.seenMs ?? 0) > lastSeenMs + MINUTE_MS;
  const savedMsOf = ({ seenMs = saved.seenMs ?? 0 }: Arrival): number => Math.min(seenMs, Math.round(lastSeenMs));
  const savedMs = new Map<string, number>();
  for (const each of known) for (const metric of each.metrics) savedMs.set(metric, savedMsOf(each));
  const left = new Set(saved.metrics());
  const arrivals: Arrival[] = [];
  for (const { metrics, pace, seenMs } of own) {
    const otherMs = savedMs.get(metrics[0] as string) ?? 0;
    // Another gateway has received them since: third-party firmware's topics can belong to several shards.
    if ((otherMs < lastSeenMs - 1 || !isClockSetBack) && isLate(otherMs - 1 - seenMs, pace)) continue;
    for (const metric of metrics) left.delete(metric);
    arrivals.push(isLate(lastSeenMs - seenMs, pace) ? { metrics, pace, seenMs } : { metrics, pace });
  }
  for (const each of known) {
    const metrics = each.metrics.filter((metric) => left.has(metric));
    if (metrics.length > 0) arrivals.push({ metrics, pace: each.pace, seenMs: savedMsOf(each) });
  }
  const freshness: Freshness = [OLD_LIMIT_MS.unknown, {}, arrivals];
  return arrivals.some(({ seenMs }) => seenMs !== undefined) ? freshness : interned(freshness);
}
