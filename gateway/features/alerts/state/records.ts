import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { type AlertNotification, fnv1a } from '../../../../core/protocol/index.ts';
import type { KeyValue, Operation } from '../../../cluster/coordination/index.ts';
import { PREFIX, put } from '../../notifications/index.ts';
import type { Alert, Alerts, Observation } from '../core/index.ts';

/* The keys and values in the KV store. docs/design/alerts.md has the table. */

export const ARCHIVE_KEY = `${PREFIX}archive`;
export const HEARTBEAT_KEY = `${PREFIX}heartbeat`;
/** A rule's alerts are spread over this many KV values, so that each fits the size limit and all fit in one transaction. */
const BUCKETS = 16;

export const ruleKey = (name: string): string => `${PREFIX}rules/${name}`;
export const awayKey = (device: string): string => `${PREFIX}away/${device}`;
export const overflowKey = (ruleId: string, bootId: string): string => `${PREFIX}overflow/${ruleId}/${bootId}`;
export const statePrefix = (name: string): string => `${PREFIX}state/${name}/`;
export const inboxKey = (name: string, batch: string): string => `${PREFIX}inbox/${name}/${batch}`;
export const senderKey = (gateway: string): string => `${PREFIX}senders/${gateway}`;
export const probeKey = (gateway: string): string => `${PREFIX}probes/${gateway}`;

export interface Bucket {
  ruleId: string;
  /** The condition, kept for the history after the rule is removed. */
  when: string;
  alerts: [string, Alert][];
}

export interface InboxEntry {
  ruleId: string;
  observations: Observation[];
}

/** A device whose silence is expected. */
export interface AwayRecord {
  sinceMs: number;
  /** The device's last-seen time, set once it has fallen silent. */
  offMs?: number;
}

/**
 * The notifications that a gateway has yet to send about the breaches that exceed a rule's limit on open alerts: a `firing` one if `count`
 * is above 0, and eventually a `resolved` one.
 */
export interface OverflowRecord extends Pick<AlertNotification, 'rule' | 'when' | 'count' | 'devices' | 'sinceMs'> {
  ruleId: string;
  gateway: string;
}

export function stateWrites(
  rule: { name: string; id: string; when: string },
  before: Alerts,
  after: Alerts,
): Operation[] {
  const changed = new Set<number>();
  for (const [device, alert] of after) if (before.get(device) !== alert) changed.add(bucketOf(device));
  for (const device of before.keys()) if (!after.has(device)) changed.add(bucketOf(device));
  if (changed.size === 0) return [];
  const buckets = Map.groupBy(after, ([device]) => bucketOf(device));
  return [...changed].map((bucket) => {
    const key = `${statePrefix(rule.name)}${bucket}`;
    const alerts = buckets.get(bucket);
    if (alerts === undefined) return { op: 'delete', range: { key } };
    return put(key, { ruleId: rule.id, when: rule.when, alerts } satisfies Bucket);
  });
}

/** Removes the acknowledgements from a record read from a disk or a backup, since its alerts may have recovered and fired again. */
export function withoutAcks(record: KeyValue): KeyValue {
  const bucket = record.key.startsWith(`${PREFIX}state/`) && (tryParseJson(record.value) as Bucket | undefined);
  if (!bucket || !Array.isArray(bucket.alerts)) return record;
  const alerts = bucket.alerts.map(([key, alert]) => [key, { ...alert, ack: undefined }]);
  return { ...record, value: JSON.stringify({ ...bucket, alerts }) };
}

function bucketOf(device: string): number {
  return fnv1a(device) % BUCKETS;
}
