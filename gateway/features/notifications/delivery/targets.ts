import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { codeOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import {
  ALERT_TOPIC_PREFIX,
  type AlertDestination,
  type AlertNotification,
  MEASUREMENTS,
  type Point,
} from '../../../../core/protocol/index.ts';
import { serviceOf } from '../../../../core/protocol/webhooks/index.ts';
import { DeliveryError, decryptDestinations } from '../channels/index.ts';
import { accountOf, hasLeft, type People } from '../contacts/people.ts';
import type { OutboxMirror } from '../outbox/mirror.ts';
import type { ContactRecord, Target } from '../records.ts';
import type { Part, Source, View } from '../source.ts';
import { Emergencies } from './emergencies.ts';
import { type HistoryStore, HistoryWriter } from './history-writer.ts';
import type { Sender } from './relay.ts';
import { ReminderBudget } from './reminder-budget.ts';

export interface TargetsOptions {
  mirror: OutboxMirror;
  source: Source;
  people?: People;
  keys: SiteKeyRing;
  sender: Sender;
  /** QoS 1; rejects while the broker is unreachable. */
  publish: (topic: string, payload: string) => Promise<void>;
  stores: readonly HistoryStore[];
  clock: Clock;
}

/** Sends a message to one target. Destinations are looked up on each attempt, so queued events go to a corrected URL. */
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

  /** What a target may see. Rejects with a DeliveryError. */
  async viewOf(target: Target): Promise<View> {
    const [{ source, people }, contact] = [this.#options, this.#contactOf(target)];
    if (contact && hasLeft(contact, people)) throw new DeliveryError('its user was removed', true);
    if (!contact?.isLimited) return source.viewOf();
    const account = accountOf(contact, people);
    if (account === undefined) throw new DeliveryError('its user is not known here yet');
    return source.viewOf(account);
  }

  /** Resolves with false if the target no longer exists, or has had too many reminders. Rejects with a DeliveryError. */
  async send(target: Target, parts: [Part, ...Part[]], view: View, signal: AbortSignal): Promise<boolean> {
    const { sender, publish, clock } = this.#options;
    const [{ event, notification }] = parts;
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
        ?.write(pointOf(notification, event.sequence), signal)
        .catch((error: unknown) => {
          throw new DeliveryError(codeOf(error));
        });
      if (written?.rejected.length) throw new DeliveryError('the store rejected the point', true);
      return written !== undefined;
    }
    if (target.startsWith('contact/') && !this.#contactOf(target))
      throw new DeliveryError('the contact does not exist', true);
    const destination = this.#destinationOf(target, notification.rule, event.secret);
    if (destination === undefined) return false;
    const hasQuota = destination.channel === 'webhook' && serviceOf(destination).hasDailyQuota;
    // Of several reminders, the newest alert's has the best claim to the quota.
    const newest = parts
      .map((part) => part.event.notification)
      .reduce((a, b) => ((b.reminder ?? 0) < (a.reminder ?? 0) ? b : a));
    if (hasQuota && !this.reminders.admits(target, newest, clock.wallMs())) return false;
    const message = isJson(destination) ? notification : view.messageOf(parts);
    await sender.send(destination, message, signal);
    this.#emergencies.note(destination, message);
    return true;
  }

  /** Identifies a destination that a person reads, and whose permissions apply to it. Undefined for a program. */
  readerOf(target: Target, rule: string): string | undefined {
    try {
      const destination = this.#destinationOf(target, rule);
      if (destination === undefined || isJson(destination)) return undefined;
      return this.#contactOf(target)?.isLimited ? target : JSON.stringify(destination);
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

  #contactOf(target: Target): ContactRecord | undefined {
    return target.startsWith('contact/') ? this.#options.mirror.contacts.get(nameOf(target)) : undefined;
  }

  #destinationOf(target: Target, rule: string, former?: string): AlertDestination | undefined {
    const [{ mirror, keys }, contact] = [this.#options, this.#contactOf(target)];
    const secret = target.startsWith('to/') ? (former ?? mirror.rules.get(rule)?.secret) : contact?.secret;
    return secret === undefined ? undefined : decryptDestinations(secret, keys)[contact ? 0 : indexOf(target)];
  }
}

const isJson = (to: AlertDestination): boolean => to.channel === 'webhook' && serviceOf(to).name === 'json';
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
