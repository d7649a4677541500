import { createHash } from 'node:crypto';
import { type Audience, contactsOf, hasNoRecipient, NOBODY } from '../../../core/protocol/alerts/alert-selection.ts';
import type { AlertDeliveries, AlertRule } from '../../../core/protocol/index.ts';
import type { Operation } from '../../cluster/coordination/index.ts';
import type { Notification } from './facts.ts';

/* The keys and values in the KV store. They share the alerts' prefix, so that one watch sees an alarm together with its notification. */

export const PREFIX = 'lattice/alerts/v1/';
export const SERVICES_KEY = `${PREFIX}services`;
export const HEAD_KEY = `${PREFIX}head`;
/** The prefix of the KV keys of gateway/features/problems. If both sides of a partition changed a value, the later `atMs` wins. */
export const PROBLEMS_PREFIX = `${PREFIX}problems/`;
/** Names the contact that has been notified of the site's problems. */
export const TOLD_CONTACT_KEY = `${PROBLEMS_PREFIX}contact`;
/** Limit on the device names of one event, as JSON, so that it fits in a KV value. */
export const NAMES_BYTES_MAX = 200_000;

export const contactKey = (name: string): string => `${PREFIX}contacts/${name}`;
export const eventKey = (sequence: number): string => `${PREFIX}events/${String(sequence).padStart(12, '0')}`;

/** The sequence and delivery counters. Each leader write is a compare-and-swap on this record, which fences out a deposed leader. */
export interface Head extends Omit<AlertDeliveries, 'queued'> {
  sequence: number;
  /** Counts the events that were dropped before they were archived. */
  unarchived?: number;
  /** Grows with each delivered message about several devices. */
  summaries?: number;
  /** The saved state of the `ReminderBudget`. */
  remindersFullAtMs?: number | undefined;
}

export interface ContactRecord {
  name: string;
  label: string;
  /** Orders the contacts by when they were added. Those without it come first. */
  position?: number | undefined;
  /** The encrypted destination. */
  secret: string;
  /** Set if the contact is limited to the permissions of `user`. */
  isLimited?: boolean;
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

/** The part of a rule that says whom it notifies. `secret` has its encrypted destinations. */
export type Route = Pick<AlertRule, 'name' | 'destinations'> & Audience & { secret: string };

/**
 * Where a notification is delivered: `mqtt`, `store/N`, `contact/NAME`, or `to/N` for the rule's Nth destination. `scopes` and `site` are never
 * stored: the outbox replaces them by the contacts whose scope covers the event's devices, and by the site's contact.
 */
export type Target = 'mqtt' | 'scopes' | 'site' | `store/${number}` | `to/${number}` | `contact/${string}`;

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
  /** The site's contact, if it is a target because the rule has no recipient for one of the devices. */
  fallback?: string | undefined;
  /** The destinations that `to/N` stands for, if the rule no longer has them. */
  secret?: string;
  /** The targets that have rejected it, and are already counted as failed. */
  refused?: Target[];
  /** The devices that the notification does not list, until it is delivered. */
  unnamed?: string[] | undefined;
  /** The event is deleted once it is delivered, since another one records the change in the history. */
  isTransient?: boolean;
  /** The gateway that queued it while cut off from the KV store. */
  mergedBy?: string;
}

export type NewEvent = Omit<EventRecord, 'sequence' | 'queuedMs'>;

export const contactTarget = (name: string): Target => `contact/${name}`;

/**
 * Where a rule's notifications go. Includes the escalation contacts whose delay is at most `escalatedMs`, or all of them if it is omitted.
 */
export function targetsOf(rule: Pick<Route, 'destinations'> & Audience, escalatedMs?: number): Target[] {
  if (hasNoRecipient(rule)) return ['mqtt', 'site'];
  const own = rule.destinations.map((_, at): Target => `to/${at}`);
  const scopes: Target[] = rule.notifiesScopes ? ['scopes'] : [];
  return ['mqtt', ...own, ...contactsOf(rule, escalatedMs).map(contactTarget), ...scopes];
}

/** The recipients of a rule that no longer exists. */
export const MQTT_ONLY: Pick<Route, 'destinations'> & Audience = { destinations: [], contacts: [NOBODY] };

/** An id that depends only on what happened, so that gateways that report it independently use the same one. */
export function eventId(ruleId: string, facts: unknown): string {
  return `${ruleId}-${createHash('sha256').update(JSON.stringify(facts)).digest('hex').slice(0, 16)}`;
}

/** The first names that fit in a list of this length, with their quotes and commas. */
export function fitting(names: readonly string[], lengthMax: number): string[] {
  let length = 0;
  return names.filter((name) => {
    length += name.length + 3;
    return length <= lengthMax;
  });
}

/** Splits writes of events into transactions that stay within the KV store's 128 operations, and within 1 MB on ZooKeeper or etcd, even if each is written twice. */
export function inCommits<T>(all: readonly T[], eventOf: (each: T) => EventRecord): T[][] {
  const commits: T[][] = [];
  let room = 0;
  for (const each of all) {
    const bytes = (eventOf(each).unnamed?.join('","').length ?? 0) + 8_000;
    if (bytes > room) {
      commits.push([]);
      room = 450_000;
    }
    commits.at(-1)?.push(each);
    room -= bytes;
  }
  return commits;
}

export function put(key: string, value: unknown): Operation {
  return { op: 'put', key, value: JSON.stringify(value) };
}
