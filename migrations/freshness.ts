import { HOUR_MS, MINUTE_MS } from '../core/base/time/units.ts';
import type { Pace } from '../core/protocol/liveness/index.ts';
import type { Stored } from './json.ts';

type Arrivals = readonly { metrics: readonly string[]; pace: Pace; seenMs?: number }[];

/** The limits that 0.5.0 saved for an unknown interval, and for any gap of an hour or more. */
const LIMIT_MS = { unknown: 75 * MINUTE_MS, max: 3 * HOUR_MS };
const SLOW_HOURS = [4, 6, 8, 12, 24];

/**
 * Returns today's form of a device's `=fresh`: the list of its arrivals. Up to 0.5.0 it was `[limitMs, exceptions]`: the age at which the
 * device's numbers went stale, which was three intervals, and `[limitMs, seenMs?]` for each metric that differed. The alert rules kept what
 * they had learned in `=reporting`. 0.6.0 and 0.7.0 wrote the arrivals as a third item.
 *
 * It needs several of the device's fields, so it runs where they are read. The device's next reading saves the result.
 */
export function migrateFreshness(fresh: unknown, reporting: Stored, metrics: () => string[]): Arrivals | undefined {
  const saved: Stored[] | undefined = Array.isArray(fresh) ? fresh : undefined;
  if (saved === undefined ? !reporting?.gapMs : typeof saved[0] !== 'number') return saved;
  const [usualMs = LIMIT_MS.unknown, exceptions, arrivals] = saved ?? [];
  if (arrivals !== undefined) return arrivals;
  const { gapMs = 0, evidence = 0, repeats = false, pause } = reporting ?? {};
  const [usual, own] = [[usualMs], new Map(Object.entries<Stored>(exceptions ?? {}))];
  // A long gap may have been an outage, so a slow sensor's interval is measured again, unless it is a usual setting.
  const slowMs = SLOW_HOURS.map((hours) => hours * HOUR_MS).find(
    (ms) => evidence >= 4 && Math.abs(gapMs / ms - 1) < 0.02,
  );
  const longMs = Math.round(Math.min(gapMs, HOUR_MS));
  const groups = Map.groupBy(metrics(), (metric): Stored => own.get(metric) ?? usual);
  return Array.from(groups, ([{ 0: limitMs, 1: seenMs }, names]) => {
    const intervalMs = limitMs >= LIMIT_MS.max ? (slowMs ?? 0) : limitMs === LIMIT_MS.unknown ? 0 : limitMs / 3;
    const isPeriodic = intervalMs > 0 && evidence >= 4;
    const pace = {
      intervalMs,
      gaps: Math.sign(intervalMs),
      longMs,
      isPeriodic,
      repeats,
      ...(pause && { night: pause }),
    };
    return { metrics: names, pace, ...(seenMs && { seenMs }) };
  });
}
