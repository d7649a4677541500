import { messageOf } from '../../../core/base/errors/index.ts';
import type { AlertTestResult } from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { Operation } from '../../cluster/coordination/index.ts';
import type { RpcOptions } from '../../cluster/transport/rpc/index.ts';
import { Collections } from '../../collections/index.ts';
import { CONTACTS } from './collection.ts';
import { ContactSetup } from './contacts/contact-setup.ts';
import { Contacts, type ContactsOptions } from './contacts/contacts.ts';
import { Dispatcher, type DispatcherOptions } from './delivery/dispatcher.ts';
import { undeliveredFindings } from './delivery/findings.ts';
import { Relay } from './delivery/relay.ts';
import { Targets, type TargetsOptions } from './delivery/targets.ts';
import type { Notification } from './facts.ts';
import type { Committer } from './outbox/committer.ts';
import type { OutboxMirror } from './outbox/mirror.ts';
import { Outbox } from './outbox/outbox.ts';
import type { Head, NewEvent, Target } from './records.ts';
import type { Source } from './source.ts';

/** The feature that stores the outbox with its own state, so that an alarm and its notification commit together, even without a quorum. */
export interface Host {
  mirror: OutboxMirror;
  committer: Committer;
  source: Source;
  signal: AbortSignal;
  /** Whether this gateway acts for the whole site. */
  isActing(): boolean;
  /** The other gateways that are reachable. */
  peers(): { gateway: string }[];
  /** Keeps `isActing` current while `isNeeded()` is true, even on a site without alert rules. It is called again when a record changes. */
  keepRunning(isNeeded: () => boolean): void;
  /** Calls the listener whenever a record of the mirror has changed. */
  onChange(listener: () => void): void;
}

export type NotificationsOptions = Pick<DispatcherOptions, 'clock' | 'trust' | 'random' | 'log'> &
  Pick<TargetsOptions, 'publish' | 'stores'> &
  Omit<ContactsOptions, 'source'> &
  Pick<RpcOptions, 'transport'> & { site: string; author: AuditAuthor };

/** What the other features use to notify people and programs. */
export class Notifications {
  readonly host: Omit<Host, 'committer' | 'source'>;
  readonly contacts: Contacts;
  readonly setup: ContactSetup;
  readonly collections: Collections;
  /** Sends one message at once, without the outbox or retries. */
  readonly relay: Relay;
  readonly outbox: Outbox;
  /** The host polls it while it leads. */
  readonly dispatcher: Dispatcher;
  readonly #targets: Targets;
  readonly #options: NotificationsOptions & Host;

  constructor(given: NotificationsOptions, host: Host) {
    const [options, { mirror, signal }] = [{ ...given, ...host }, host];
    [this.host, this.#options] = [host, options];
    const relays = (): string[] => host.peers().map(({ gateway }) => gateway);
    const sender = new Relay({ ...given, random: given.random.fork('relay') }, relays);
    signal.addEventListener('abort', () => sender.stop());
    const collections = new Collections([], { ...given, onCommit: (revision) => mirror.reach(revision) });
    const contacts = new Contacts(collections.of(CONTACTS), mirror, options);
    [this.relay, this.collections, this.contacts] = [sender, collections, contacts];
    this.setup = new ContactSetup({ ...options, collections, contacts, sender });
    this.outbox = new Outbox({ ...options, routed: (event) => contacts.routed(event) });
    this.#targets = new Targets({ ...options, sender }, signal);
    this.dispatcher = new Dispatcher({ ...options, targets: this.#targets });
  }

  /** Queues events, in one transaction with other writes under the outbox's prefix. Rejects with a KV store error. */
  async notify(events: NewEvent[], writes: Operation[] = []): Promise<void> {
    const { mirror, committer, signal } = this.#options;
    // Without rules, writes the events to no time-series store, so that no `alert` measurement appears there. Undefined means all stores.
    const stores = mirror.rules.size === 0 ? 0 : undefined;
    const change = (head: Head): Operation[] => events.flatMap((event) => this.outbox.enqueue(event, head, stores));
    await committer.commit((head) => change(head).concat(writes), signal);
  }

  /** Sends a notification from this gateway to each target, without retries. */
  async test(notification: Notification, to: Target[]): Promise<AlertTestResult> {
    const [{ clock, signal }, targets] = [this.#options, this.#targets];
    const event = {
      notification,
      targets: to,
      sequence: 0,
      queuedMs: clock.wallMs(),
      isSilenced: false,
      isReminder: false,
    };
    const results = this.contacts.routed(event).targets.map(async (target) => {
      const destination = targets.labelOf(target, notification.rule);
      try {
        const view = await targets.viewOf(target);
        const part = view.partOf(event);
        if (part === undefined && !to.includes(target)) return [];
        return { destination, ok: part !== undefined && (await targets.send(target, [part], view, signal)) };
      } catch (error) {
        return { destination, ok: false, reason: messageOf(error) };
      }
    });
    return { results: (await Promise.all(results)).flat() };
  }

  /** Whether a person reads a rule's target, rather than a program. */
  isPerson(target: Target, rule: string): boolean {
    return this.#targets.readerOf(target, rule) !== undefined;
  }

  undelivered(): Finding[] {
    return undeliveredFindings(this.#options.mirror, this.#targets, this.#options.clock.wallMs());
  }
}
