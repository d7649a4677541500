import {
  learnedLimitMs,
  limitForGapMs,
  type Pace,
  SILENCE_MS,
  type SilenceLimit,
  sleepMs,
  UNKNOWN_PACE,
} from '../../../core/protocol/liveness/index.ts';
import type { Arrival, DeviceEntry } from '../registry/index.ts';
import {
  fieldsOf,
  hasOnlyEvents,
  isClimate,
  isEvent,
  isSampled,
  maySleep,
  own,
  valueKindOf,
} from '../registry/quantity.ts';
import { isLate } from './freshness.ts';

export interface MetricLimit {
  pace: Pace;
  /** May be infinite. */
  limitMs: number;
  /** When the metric last arrived. `isLate` if its device has reported without it since. */
  seenMs: number;
  isLate: boolean;
}

/**
 * A lower bound of the time after a device's last reading at which it, or a metric of it, is silent. Far cheaper than `DeviceLimits`.
 * With `isForNow` it is tighter, but holds only until the next reading, which may show the device to be periodic.
 */
export function leastLimitMs(
  arrivals: readonly Arrival[],
  { meta, lastSeenMs = 0 }: Pick<DeviceEntry, 'meta' | 'lastSeenMs'>,
  setMs = Infinity,
  isForNow = false,
): number {
  const mostMs = Math.min(setMs, limitForGapMs(meta?.reportIntervalMs ?? Infinity), SILENCE_MS.continuous);
  return arrivals.reduce(
    (leastMs, { pace, seenMs = lastSeenMs }) =>
      Math.min(
        leastMs,
        (isForNow && !pace.isPeriodic ? mostMs : Math.min(mostMs, limitForGapMs(pace.intervalMs))) -
          (lastSeenMs - seenMs),
      ),
    mostMs,
  );
}

/**
 * How long a device and each of its metrics may be silent. The owner's setting comes first, then the interval that the device declares,
 * then the learned one. Whatever judges silence or staleness asks this.
 */
export class DeviceLimits {
  readonly #entry: DeviceEntry;
  readonly #arrivals = new Map<string, Arrival>();
  readonly #setMs: number | undefined;
  readonly #learnedLimits = new Map<string, MetricLimit>();
  #whole: SilenceLimit | undefined;

  constructor(entry: DeviceEntry, arrivals: readonly Arrival[], setMs: number | undefined) {
    [this.#entry, this.#setMs] = [entry, setMs];
    for (const arrival of arrivals) for (const metric of arrival.metrics) this.#arrivals.set(metric, arrival);
  }

  /** The device's limit for a reader of all its values. A signal strength, say, does not make a door contact due to report. */
  get whole(): SilenceLimit {
    if (this.#whole !== undefined) return this.#whole;
    const all = Object.keys(this.#entry.metrics);
    const main = all.filter((metric) => own(this.#entry.roles, metric) !== 'diagnostic');
    const events = hasOnlyEvents(this.#entry) && fieldsOf(this.#entry).filter((metric) => isEvent(this.#entry, metric));
    this.#whole = this.device(events || (main.length > 0 ? main : all));
    return this.#whole;
  }

  /** The device's limit for a reader of `fields`: the shortest of theirs, and of the metrics that the device sends regardless of changes. */
  device(fields: readonly string[]): SilenceLimit {
    const [{ metrics, meta }, read] = [this.#entry, new Set(fields)];
    let [limitMs, intervalMs, sleepsMs] = [Infinity, 0, 0];
    for (const metric of Object.keys(metrics)) {
      const learned = this.#learned(metric);
      if (!read.has(metric) && !learned.pace.repeats) continue;
      // A metric that has stopped says little about how often the others arrive.
      const ms = Math.max(learned.limitMs, learned.isLate ? SILENCE_MS.continuous : 0);
      if (ms < limitMs) [limitMs, intervalMs] = [ms, learned.pace.intervalMs];
      sleepsMs = Math.max(sleepsMs, sleepMs(learned.pace, learned.seenMs));
    }
    const declaredMs = meta?.reportIntervalMs;
    const usual = { intervalMs: declaredMs ?? (intervalMs || undefined) };
    if (this.#setMs !== undefined) return { ...usual, limitMs: this.#setMs, source: 'set' };
    if (fields.length > 0 && fields.every((field) => isEvent(this.#entry, field)))
      return { limitMs: null, source: 'learned' };
    // A sensor that usually reports far more often than it declares stays under the ceiling, as far as one declared interval allows.
    const isFaster = intervalMs > 0 && limitMs <= SILENCE_MS.continuous;
    if (declaredMs !== undefined)
      limitMs = Math.min(
        limitForGapMs(declaredMs),
        isFaster ? Math.max(SILENCE_MS.continuous, 1.5 * declaredMs) : Infinity,
      );
    if (sleepsMs > limitMs && maySleep(this.#entry, fields)) limitMs = Math.round(sleepsMs);
    return { ...usual, limitMs: limitMs === Infinity ? null : limitMs, source: declaredMs ? 'declared' : 'learned' };
  }

  /** A metric's own limit, which counts while its device reports without it. */
  metric(metric: string): MetricLimit {
    const learned = this.#learned(metric);
    const { pace, seenMs, limitMs } = learned;
    const setMs = this.#setMs ?? 0;
    if (pace.intervalMs < setMs && (pace.isPeriodic ? limitMs < Infinity : limitMs <= SILENCE_MS.continuous))
      return { ...learned, limitMs: setMs };
    const nightMs = pace.night && maySleep(this.#entry, [metric]) ? sleepMs(pace, seenMs) : 0;
    const declaredMs = limitForGapMs(this.#entry.meta?.reportIntervalMs ?? 0);
    return { ...learned, limitMs: Math.max(limitMs, setMs, declaredMs, nightMs) };
  }

  /** Whether it is a fault if the metric stops while its device reports. Otherwise, its value may just not have changed. */
  isExpected(metric: string): boolean {
    const [entry, { pace }] = [this.#entry, this.#learned(metric)];
    if (typeof own(entry.metrics, metric) === 'string' || isEvent(entry, metric)) return false;
    if (isClimate(metric, entry) || (pace.isPeriodic && pace.repeats)) return true;
    return valueKindOf(metric, entry) === 'continuous' && (pace.isPeriodic || isSampled(metric, entry));
  }

  /** Whether the device has reported without the metric. */
  isLate(metric: string): boolean {
    return this.#learned(metric).isLate;
  }

  /** Whether the device has reported without an expected metric for longer than that metric's limit. */
  isOverdue(metric: string): boolean {
    const { isLate, seenMs } = this.#learned(metric);
    return isLate && (this.#entry.lastSeenMs ?? 0) - seenMs > this.metric(metric).limitMs && this.isExpected(metric);
  }

  /** The age at which a value no longer stands for the present. */
  staleAfterMs(metric: string): number {
    const { lastSeenMs = 0, availability } = this.#entry;
    const [{ limitMs, seenMs, isLate, pace }, whole] = [this.metric(metric), this.whole];
    // An offline device cannot send changes, so its silence does not confirm a value. It may still be asleep until its next report.
    const isOffline = availability === 'offline' && whole.source === 'learned';
    const offlineMs = isOffline ? learnedLimitMs({ ...pace, isPeriodic: pace.gaps > 0 }, 'continuous') : Infinity;
    // A sleeping inverter is alive, but its last power does not stand for the night.
    const isAsleep =
      whole.source !== 'set' && sleepMs(pace, seenMs) > 0 && valueKindOf(metric, this.#entry) === 'continuous';
    const deviceMs = Math.min(
      whole.limitMs ?? Infinity,
      offlineMs,
      isAsleep ? this.#learned(metric).limitMs : Infinity,
    );
    return Math.min(isLate ? limitMs : Infinity, lastSeenMs - seenMs + deviceMs);
  }

  #learned(metric: string): MetricLimit {
    return this.#learnedLimits.getOrInsertComputed(metric, () => {
      const { lastSeenMs = 0 } = this.#entry;
      const { pace = UNKNOWN_PACE, seenMs = lastSeenMs } = this.#arrivals.get(metric) ?? {};
      if (isEvent(this.#entry, metric)) return { pace: UNKNOWN_PACE, limitMs: Infinity, seenMs, isLate: false };
      const limitMs = learnedLimitMs(pace, valueKindOf(metric, this.#entry));
      return { pace, limitMs, seenMs, isLate: isLate(lastSeenMs - seenMs, pace) };
    });
  }
}
