import { MEASUREMENTS, ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import { bucketStart } from '../../core/time/index.ts';
import type { DatabaseRecord, PolicyRecord } from './catalogue/index.ts';
import { ALL_TIME } from './rollup-backlog.ts';

export function hasRollups({ policies }: DatabaseRecord): boolean {
  return ROLLUP_LEVELS.every((level) => policies.get(level)?.isDefault === false);
}

/** Whether the policy holds readings or their rollups. */
export function isRollupPolicy({ name, isDefault }: PolicyRecord): boolean {
  return isDefault || Object.hasOwn(ROLLUP_BUCKET_MS, name);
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
  const { time, hold, keptFromMs } = database.backlog;
  const isRolledUp = hasRollups(database);
  if (time.nowMs === undefined) {
    const hasReadings = [...database.policies.values()].some((one) => one.measurements.has(MEASUREMENTS.reading));
    return isRolledUp && hasReadings ? ALL_TIME[0] : undefined;
  }
  const dueMs = bucketStart(Math.min(time.nowMs, wallMs) - keepMsOf(policy), ROLLUP_BUCKET_MS['1m']);
  const neededMs = isRolledUp && isRollupPolicy(policy) ? keptFromMs : (hold?.fromMs ?? ALL_TIME[1]);
  // Rounded down, because an hourly rollup needs all of its minutes.
  return Math.min(dueMs, bucketStart(neededMs, ROLLUP_BUCKET_MS['1h']));
}
