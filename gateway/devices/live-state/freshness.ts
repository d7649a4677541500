import { interned } from '../../../core/base/structures/index.ts';
import { MINUTE_MS } from '../../../core/base/time/units.ts';
import { type Pace, UNKNOWN_PACE } from '../../../core/protocol/liveness/index.ts';
import type { Arrival, LiveDevice } from '../registry/index.ts';

/**
 * The saved form of a device's arrivals. An arrival's time is listed only while it is late or another gateway's; otherwise the device's
 * stands for it. So the value does not change while all is well, and is not replicated again.
 */
export type Freshness = readonly Arrival[];

/** A device in the CRDT state. */
export interface SavedDevice {
  metrics: () => string[];
  seenMs: number | undefined;
  freshness: Freshness | undefined;
}

/** Metrics are late once their device has reported without them for this many of their intervals, within these limits. */
const LATE = { intervals: 1.5, msMin: 5_000, msMax: 20 * MINUTE_MS };

export const isLate = (lagMs: number, { intervalMs }: Pace): boolean =>
  lagMs > Math.min(Math.max(LATE.msMin, LATE.intervals * intervalMs), LATE.msMax);

export function savedArrivals({ metrics, freshness }: SavedDevice): readonly Arrival[] {
  return freshness ?? [{ metrics: metrics(), pace: UNKNOWN_PACE }];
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
  return arrivals.some(({ seenMs }) => seenMs !== undefined) ? arrivals : interned(arrivals);
}
