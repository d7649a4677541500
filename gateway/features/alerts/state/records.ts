import { tryParseJson } from '../../../../core/bytes/index.ts';
import { type AlertDeliveries, type AlertNotification, fnv1a } from '../../../../core/protocol/index.ts';
import type { KeyValue, Operation } from '../../../cluster/coordination/index.ts';
import {
  type Alert,
  type Alerts,
  type Audience,
  contactsOf,
  type Notification,
  type Observation,
  type Rule,
  storedWhen,
} from '../core/index.ts';

/* The keys and values in the KV store. docs/design/alerts.md has the table. */

export const PREFIX = 'lattice/alerts/v1/';
export const ARCHIVE_KEY = `${PREFIX}archive`;
export const SERVICES_KEY = `${PREFIX}services`;
export const HEAD_KEY = `${PREFIX}head`;
export const HEARTBEAT_KEY = `${PREFIX}heartbeat`;
/** A rule's alerts are spread over this many KV values, so that each fits the size limit and all fit in one transaction. */
const BUCKETS = 16;

export const ruleKey = (name: string): string => `${PREFIX}rules/${name}`;
export const contactKey = (name: string): string => `${PREFIX}contacts/${name}`;
export const awayKey = (device: string): string => `${PREFIX}away/${device}`;
export const overflowKey = (ruleId: string, bootId: string): string => `${PREFIX}overflow/${ruleId}/${bootId}`;
export const statePrefix = (name: string): string => `${PREFIX}state/${name}/`;
export const inboxKey = (name: string, batch: string): string => `${PREFIX}inbox/${name}/${batch}`;
export const senderKey = (gateway: string): string => `${PREFIX}senders/${gateway}`;
export const probeKey = (gateway: string): string => `${PREFIX}probes/${gateway}`;
export const eventKey = (sequence: number): string => `${PREFIX}events/${String(sequence).padStart(12, '0')}`;

/** The sequence and delivery counters. Each leader write is a compare-and-swap on this record, which fences out a deposed leader. */
export interface Head extends Omit<AlertDeliveries, 'queued'> {
  sequence: number;
  /** Counts the events that were dropped before they were archived. */
  unarchived?: number;
  /** The saved state of the `ReminderBudget`. */
  remindersFullAtMs?: number | undefined;
}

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

export interface ContactRecord {
  name: string;
  label: string;
  /** The encrypted destination. */
  secret: string;
  /**
   * Used in place of `secret` if the contact is limited to the permissions of `user`. Code that does not check those permissions reads only
   * `secret`, and so cannot deliver to the contact.
   */
  staffSecret?: string;
  /** The service, and the encrypted address from which the destination was derived. */
  service?: 'ntfy' | 'email' | 'pushover';
  address?: string;
  user?: string | undefined;
  /**
   * The account's `removedMs` when the contact was saved: the last time that a user of this name was removed. If the account has a
   * different `removedMs` later, the contact's user was removed, even if the name is in use again.
   */
  userRemovedMs?: number | undefined;
}

/**
 * The notifications that a gateway has yet to send about the breaches that exceed a rule's limit on open alerts: a `firing` one if `count`
 * is above 0, and eventually a `resolved` one.
 */
export interface OverflowRecord extends Pick<AlertNotification, 'rule' | 'when' | 'count' | 'devices' | 'sinceMs'> {
  ruleId: string;
  gateway: string;
}

/** Where a notification is delivered: `mqtt`, `store/N`, `contact/NAME`, or `to/N` for the rule's Nth destination. */
export type Target = 'mqtt' | `store/${number}` | `to/${number}` | `contact/${string}`;

/** An entry of the alert history. It is also in the delivery queue while `targets` is not empty. */
export interface EventRecord {
  /** Shared by the events of several rules about one outage. */
  incident?: number;
  sequence: number;
  queuedMs: number;
  notification: Notification;
  isSilenced: boolean;
  isReminder: boolean;
  targets: Target[];
  /** The targets that have rejected it, and are already counted as failed. */
  refused?: Target[];
  /**
   * If the notification is about too many devices to list, the ones that it omits. Stored only while an event for a staff user's contact is
   * queued, to check which of the devices that user may see.
   */
  unnamed?: string[] | undefined;
  /** The devices joined an alert group late. Only staff who can see none of the group's earlier devices are notified. */
  isJoin?: boolean;
}

export const contactTarget = (name: string): Target => `contact/${name}`;

/**
 * Where a rule's notifications go. Includes the escalation contacts whose delay is at most `escalatedMs`, or all of them if it is omitted.
 */
export function targetsOf(rule: Pick<Rule, 'destinations'> & Audience, escalatedMs?: number): Target[] {
  const own = rule.destinations.map((_, at): Target => `to/${at}`);
  return ['mqtt', ...own, ...contactsOf(rule, escalatedMs).map(contactTarget)];
}

export function put(key: string, value: unknown): Operation {
  return { op: 'put', key, value: JSON.stringify(value) };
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
  const when = storedWhen(rule.when);
  const buckets = Map.groupBy(after, ([device]) => bucketOf(device));
  return [...changed].map((bucket) => {
    const key = `${statePrefix(rule.name)}${bucket}`;
    const alerts = buckets.get(bucket);
    if (alerts === undefined) return { op: 'delete', range: { key } };
    return put(key, { ruleId: rule.id, when, alerts } satisfies Bucket);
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
