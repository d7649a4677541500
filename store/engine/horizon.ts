import { bucketStart, type Span } from '../../core/base/time/index.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import type { DatabaseRecord, MeasurementRecord, PolicyRecord } from './catalogue/index.ts';
import { ALL_TIME } from './rollup-backlog.ts';

export function hasRollups({ policies }: DatabaseRecord): boolean {
  return ROLLUP_LEVELS.every((level) => policies.get(level)?.isDefault === false);
}

/** Whether the policy holds readings or their rollups. */
export function isRollupPolicy({ name, isDefault }: PolicyRecord): boolean {
  return isDefault || Object.hasOwn(ROLLUP_BUCKET_MS, name);
}

export const isMinutes = ({ name, policy }: MeasurementRecord): boolean =>
  name === MEASUREMENTS.reading && policy.name === '1m';

/**
 * For the minute rollups' measurement, returns the raw measurement from which the rollups that are not stored are computed. It does so even
 * if `backlog.unwritten` lists no such rollups, since that list may be incomplete while the log is replayed.
 */
export function readingsBehind(measurement: MeasurementRecord): MeasurementRecord | undefined {
  const { policies } = measurement.policy.database;
  if (!isMinutes(measurement) || !hasRollups(measurement.policy.database)) return undefined;
  for (const { isDefault, measurements } of policies.values()) if (isDefault) return measurements.get(measurement.name);
  return undefined;
}

/**
 * Returns the time span that is older than the policy's retention. Points in it may have expired, so this also records that the span's
 * rollups are no longer known to match the raw readings.
 */
export function noteExpired(policy: PolicyRecord): Span {
  const { backlog } = policy.database;
  const span: Span = [ALL_TIME[0], Math.max(ALL_TIME[0], (backlog.time.nowMs ?? ALL_TIME[1]) - keepMsOf(policy))];
  for (const level of ROLLUP_LEVELS) if (policy.isDefault || policy.name === level) backlog.unmatch(level, [span]);
  return span;
}

/** The policy's retention period in ms; Infinity means forever. */
export function keepMsOf(policy: Pick<PolicyRecord, 'durationNs'> | undefined): number {
  return Number((policy?.durationNs ?? 0n) / 1_000_000n) || Number.POSITIVE_INFINITY;
}

/**
 * The expiry cutoff for a policy of a site's database; undefined for other databases, which expire by the store's clock. `wallMs`
 * is that clock, and can only delay expiry.
 */
export function horizonMs(policy: PolicyRecord, wallMs: number): number | undefined {
  const { database } = policy;
  const { time, hold, keptFromMs, unwritten } = database.backlog;
  const isRolledUp = hasRollups(database);
  if (time.nowMs === undefined) {
    const hasReadings = [...database.policies.values()].some((one) => one.measurements.has(MEASUREMENTS.reading));
    return isRolledUp && hasReadings ? ALL_TIME[0] : undefined;
  }
  const dueMs = bucketStart(Math.min(time.nowMs, wallMs) - keepMsOf(policy), ROLLUP_BUCKET_MS['1m']);
  const neededMs = isRolledUp && isRollupPolicy(policy) ? keptFromMs : (hold?.fromMs ?? ALL_TIME[1]);
  const unwrittenMs = (policy.isDefault ? unwritten[0]?.[0] : undefined) ?? ALL_TIME[1];
  // Rounded down, because an hourly rollup needs all of its minutes.
  return Math.min(dueMs, unwrittenMs, bucketStart(neededMs, ROLLUP_BUCKET_MS['1h']));
}
