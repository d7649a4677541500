import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { codeOf } from '../../../../core/errors/index.ts';
import { ALERT_SEVERITIES } from '../../../../core/protocol/alerts/alert-selection.ts';
import {
  ALERT_TOPIC_PREFIX,
  type AlertNotification,
  MEASUREMENTS,
  type Point,
} from '../../../../core/protocol/index.ts';
import type { Clock } from '../../../../core/time/index.ts';
import type { UnitSystem } from '../../../../core/units/index.ts';
import { serviceOf } from '../../../../core/webhooks/index.ts';
import { DeliveryError, decryptDestinations } from '../channels/index.ts';
import { combined, isAboutSites, severityOf, subjectOf } from '../core/index.ts';
import type { Mirror } from '../state/mirror.ts';
import type { ContactRecord, EventRecord, Target } from '../state/records.ts';
import { refreshed } from '../views/current.ts';
import { deviceLabel, type Naming, plainWords } from '../views/plain-words.ts';
import { activeAlerts, activeText } from '../views/views.ts';
import { Emergencies } from './emergencies.ts';
import { type HistoryStore, HistoryWriter } from './history-writer.ts';
import type { Sender } from './relay.ts';
import { ReminderBudget } from './reminder-budget.ts';

type Event = Pick<EventRecord, 'notification' | 'sequence'> & Partial<EventRecord>;

/** A notification that has been queued for longer than this also reports the device's present value. */
const PROMPT_MS = 10_000;
/** A notification queued for longer than this also states the event's time, since a phone shows only when a message arrived. */
const DELAYED_MS = 300_000;

export interface TargetsOptions {
  mirror: Mirror;
  publicUrl: () => string | undefined;
  /** The unit system for values in notifications. It is the site-wide setting rather than a user's preference. */
  units?: () => UnitSystem | undefined;
  timeZone: () => string | undefined;
  directory: Naming;
  keys: SiteKeyRing;
  sender: Sender;
  visiblePart: (contact: ContactRecord, event: Event) => Promise<AlertNotification | undefined>;
  /** QoS 1; rejects while the broker is unreachable. */
  publish: (topic: string, payload: string) => Promise<void>;
  stores: readonly HistoryStore[];
  clock: Clock;
}

/** Sends an event to one target. Destinations are looked up on each attempt, so queued events go to a corrected URL. */
export class Targets {
  readonly #options: TargetsOptions;
  readonly #writers: HistoryWriter[];
  readonly #emergencies: Emergencies;
  readonly reminders = new ReminderBudget(() => this.#options.mirror.head.remindersFullAtMs);

  constructor(options: TargetsOptions, stopped: AbortSignal) {
    this.#options = options;
    this.#emergencies = new Emergencies(options, stopped);
    this.#writers = options.stores.map((store) => new HistoryWriter(store, options.clock, stopped));
  }

  /**
   * Resolves with false if the target no longer exists, may not see the event, or has had too many reminders. Rejects with a DeliveryError.
   * `others` are further rules' notifications of the same outage, which the message also covers.
   */
  async send(target: Target, event: Event, signal: AbortSignal, others: AlertNotification[] = []): Promise<boolean> {
    const { mirror, keys, sender, publish, publicUrl, directory, clock } = this.#options;
    const { notification: stored, sequence, isReminder, queuedMs = clock.wallMs() } = event;
    const [rule, base] = [mirror.rules.get(stored.rule), publicUrl()];
    const waitedMs = Math.abs(clock.wallMs() - queuedMs);
    const isLate = isReminder || waitedMs > PROMPT_MS;
    const whole = rule && isLate ? refreshed(stored, rule, mirror, directory) : stored;
    const isContact = target.startsWith('contact/');
    const contact = isContact ? mirror.contacts.get(nameOf(target)) : undefined;
    const queued = contact?.staffSecret
      ? await this.#options.visiblePart(contact, { ...event, notification: whole })
      : whole;
    if (queued === undefined) return false;
    // A notice about the whole site only uses a rule's destinations, so it gets neither that rule's severity nor a link to the rule.
    const isOwn = rule !== undefined && (queued.devices.length > 0 || queued.state === 'test');
    const notification = {
      ...queued,
      ...(isOwn && { severity: queued.severity ?? severityOf(rule) }),
      ...(base !== undefined && { url: `${base}/alerts${isOwn ? `/${rule.name}` : ''}` }),
    };
    if (target === 'mqtt') {
      await publish(
        `${ALERT_TOPIC_PREFIX}${notification.site}/${notification.rule}`,
        JSON.stringify({ ...notification, facts: undefined }),
      ).catch(() => {
        throw new DeliveryError('the broker is unreachable');
      });
      return true;
    }
    if (target.startsWith('store/')) {
      const written = await this.#writers[indexOf(target)]
        ?.write(pointOf(notification, sequence), signal)
        .catch((error: unknown) => {
          throw new DeliveryError(codeOf(error));
        });
      if (written?.rejected.length) throw new DeliveryError('the store rejected the point', true);
      return written !== undefined;
    }
    const secret = isContact ? (contact?.staffSecret ?? contact?.secret) : rule?.secret;
    if (isContact && contact === undefined) throw new DeliveryError('the contact does not exist', true);
    const destination =
      secret === undefined ? undefined : decryptDestinations(secret, keys)[isContact ? 0 : indexOf(target)];
    if (destination === undefined) return false;
    const hasQuota = destination.channel === 'webhook' && serviceOf(destination).hasDailyQuota;
    if (hasQuota && !this.reminders.admits(target, stored, clock.wallMs())) return false;
    if (others.length > 0) {
      const rules = [stored, ...others].flatMap((each) => mirror.rules.get(each.rule) ?? []);
      const severity = ALERT_SEVERITIES.find((level) => rules.some((each) => severityOf(each) === level));
      const open = mirror.alertsIn(event.incident).filter(([, { end }]) => end === undefined);
      const remaining = new Set(open.map(([key]) => subjectOf(key).device)).size;
      const all = {
        ...combined([stored, ...others], directory, remaining),
        severity,
        ...(base && { url: `${base}/alerts` }),
      };
      await sender.send(destination, { ...all, ...this.#worded(all, waitedMs > DELAYED_MS, false, '') }, signal);
      this.#emergencies.note(destination, all);
      return true;
    }
    const worded = this.#worded(queued, waitedMs > DELAYED_MS, !!contact?.staffSecret, rule?.label);
    await sender.send(destination, { ...notification, ...worded }, signal);
    this.#emergencies.note(destination, notification);
    return true;
  }

  /** `rule` is the rule's label, or empty if the notification is for several rules. */
  #worded(sent: AlertNotification, isDelayed: boolean, isForStaff: boolean, rule = sent.rule) {
    const { mirror, directory, clock, timeZone } = this.#options;
    const [units, nowMs] = [this.#options.units?.() ?? 'metric', clock.wallMs()];
    try {
      const format = { dateStyle: 'medium', timeStyle: 'long', timeZone: timeZone() } as const;
      const time = (ms: number): string => new Date(ms).toLocaleString('en-GB', format);
      const device = isAboutSites(sent.when) ? sent.device : deviceLabel(sent.device, directory);
      const { text, when } = plainWords(sent, directory, units);
      const lines = [text];
      const mayBePartial = sent.state === 'resolved' && !sent.isPast && (sent.isMissing || sent.metric !== undefined);
      const open = (mayBePartial ? activeAlerts(mirror, nowMs) : []).find(
        (each) =>
          (each.rule === sent.rule || rule === '') &&
          each.state === 'firing' &&
          !each.isMissing &&
          sent.devices.includes(each.device) &&
          (sent.isMissing || each.metric !== sent.metric),
      );
      // Staff get no details of the other alert, since it may be about a metric that they may not see.
      if (open && isForStaff) lines.push('The alert is still firing.');
      else if (open) lines.push(`Still firing: ${activeText(open, mirror, directory, units, nowMs)}`);
      if (isDelayed)
        lines.push(
          `Delayed since ${time(sent.atMs)}${sent.currentValue === undefined ? '' : '; the value is the latest'}.`,
        );
      return {
        words: { text: lines.join('\n'), when, rule, device, since: time(sent.sinceMs), isStillFiring: !!open },
      };
    } catch {
      // A formatting error, such as an unknown time zone, must not block the notification, which is then sent with its stored text.
      return undefined;
    }
  }

  /** Identifies a destination that a person reads. Undefined for a program or a staff member, which get each rule's own notification. */
  readerOf(target: Target, rule: string): string | undefined {
    const { mirror, keys } = this.#options;
    const contact = target.startsWith('contact/') ? mirror.contacts.get(nameOf(target)) : undefined;
    const secret = target.startsWith('to/') ? mirror.rules.get(rule)?.secret : !contact?.staffSecret && contact?.secret;
    try {
      const destination = secret ? decryptDestinations(secret, keys)[contact ? 0 : indexOf(target)] : undefined;
      const isJson = destination?.channel === 'webhook' && serviceOf(destination).name === 'json';
      return isJson ? undefined : JSON.stringify(destination);
    } catch {
      // `send` reports a destination that cannot be decrypted.
      return undefined;
    }
  }

  exists(target: Target, rule: string): boolean {
    const { rules, contacts } = this.#options.mirror;
    return target.startsWith('contact/') ? contacts.has(nameOf(target)) : rules.has(rule);
  }

  labelOf(target: Target, rule: string): string {
    if (target.startsWith('contact/')) return nameOf(target);
    if (!target.startsWith('to/')) return target === 'mqtt' ? 'MQTT' : 'store';
    return this.#options.mirror.rules.get(rule)?.destinations[indexOf(target)]?.label ?? 'removed destination';
  }
}

const nameOf = (target: Target): string => target.slice(target.indexOf('/') + 1);
const indexOf = (target: Target): number => Number(nameOf(target));

/**
 * Converts an event to a time-series point. The sub-millisecond digits of the timestamp hold the event's sequence number, so that events in
 * the same millisecond do not overwrite each other, while a retried write overwrites its own point.
 */
function pointOf({ site, rule, device, state, value, atMs }: AlertNotification, sequence: number): Point {
  return {
    measurement: MEASUREMENTS.alert,
    tags: { device, rule, site, state },
    fields: { active: Number(state === 'firing'), ...(value !== undefined && { value }) },
    timeNs: BigInt(atMs) * 1_000_000n + BigInt(sequence % 1_000_000),
  };
}
