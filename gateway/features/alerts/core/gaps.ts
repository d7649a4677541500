import { learnedLimitMs, SILENCE_MS } from '../../../../core/protocol/liveness/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { valueKindOf } from '../../../devices/registry/quantity.ts';
import { BATTERY_LOW } from './battery.ts';
import type { Rule } from './rule.ts';
import { isBatteryLow } from './threshold.ts';
import { readsField, samplesIn } from './verdict.ts';

/** A device that goes offline this soon after a reading may just be sleeping. */
const SLEEP_MS = 600_000;
/** The longest wait before a "no data" alert for a device that still sends readings, but with timestamps too old to evaluate. */
const SKIPPED_MS_MAX = 900_000;
/** A sensor that keeps dropping out is not steady while it has gaps that exceed 1.5 intervals by this much. */
const UNSTEADY_MS = 900_000;

/** A device as one check for missing data sees it. */
export interface Heard {
  entry: DeviceEntry;
  limits: DeviceLimits;
  /** When it last sent a reading that could be evaluated. `isSkipped` if its later ones were too old for that. */
  seenMs: number;
  isSkipped: boolean;
  offlineMs: number | undefined;
  /** For how long the site has run since a time. */
  ageMs: (sinceMs: number) => number;
}

/** The time since a device's last reading, or since the last value of its `field`. */
export interface Gap {
  field?: string;
  sinceMs: number;
  silentMs: number;
  limitMs: number;
  intervalMs: number;
}

/** How much of its limit a gap has used. */
export const share = ({ silentMs, limitMs }: Gap): number => silentMs / limitMs;

export const isUnsteady = ({ silentMs, intervalMs, limitMs }: Gap): boolean =>
  limitMs <= SILENCE_MS.continuous && silentMs > 1.5 * intervalMs + UNSTEADY_MS;

/** The gap of a whole device, for a rule that reads its `fields`. Being offline shortens a limit that the owner has not set. */
export function deviceGap(
  { entry, limits, seenMs, isSkipped, offlineMs = Number.NaN, ageMs }: Heard,
  fields: string[],
): Gap {
  const silence = limits.device(fields);
  let limitMs = silence.limitMs ?? Infinity;
  if (isSkipped) limitMs = Math.min(limitMs, SKIPPED_MS_MAX);
  else if (offlineMs >= seenMs - 1_000 && silence.source === 'learned') {
    const paces = fields.map((field) => limits.metric(field).pace);
    const hasMeasurement = fields.some((field) => valueKindOf(field, entry) !== 'state');
    const maySleep = entry.input !== 'zigbee2mqtt' && (hasMeasurement || chargesOf(entry).length > 0);
    if (maySleep && offlineMs - seenMs < SLEEP_MS)
      limitMs = Math.min(
        limitMs,
        ...paces.map((pace) => Math.max(SILENCE_MS.repeated, learnedLimitMs(pace, 'continuous'))),
      );
    else if (limitMs === Infinity || !paces.some(({ isPeriodic }) => isPeriodic))
      limitMs = Math.min(limitMs, offlineMs - seenMs + SILENCE_MS.least);
  }
  return { sinceMs: seenMs, silentMs: ageMs(seenMs), limitMs, intervalMs: silence.intervalMs ?? 0 };
}

/** The gaps of the `fields` that the device should have sent with its later readings. A battery is reported too rarely to be missed. */
export function fieldGaps({ entry, limits, ageMs }: Heard, { condition }: Rule, fields: string[]): Gap[] {
  if (condition.kind !== 'threshold') return [];
  return fields.flatMap((field) => {
    const { isLate, seenMs, limitMs, pace } = limits.metric(field);
    const isRead = isLate && condition.inputs.some((input) => !isBatteryLow(input) && readsField(input, field, entry));
    if (!isRead || !limits.isExpected(field)) return [];
    return { field, sinceMs: seenMs, silentMs: ageMs(seenMs), limitMs, intervalMs: pace.intervalMs };
  });
}

export function chargesOf(entry: DeviceEntry): number[] {
  return samplesIn(entry, { metric: BATTERY_LOW.metric, isQuantity: true }).map(({ value }) => Number(value));
}
