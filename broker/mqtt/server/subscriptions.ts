import { unescape as unescaped } from 'node:querystring';
import type { ISubscribePacket, IUnsubscribePacket } from 'mqtt-packet';
import type { AccountGroup, Authenticator } from '../../../core/auth/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { RECEIVERS_TOPIC, SWITCHES_TOPIC } from '../../../core/protocol/automations/switch-list.ts';
import { KEY_OFFER_TOPIC, parseShareFilter } from '../../../core/protocol/index.ts';
import { groupTopic } from '../../../core/site/accounts/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import type { FeedRecorder } from '../../feed/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import {
  accountOf,
  type BrokerRecord,
  clientIdOf,
  type Session,
  type StoredSubscription,
  volatileMessage,
  wantsRetained,
} from '../../persistence/state/index.ts';
import { isAdmin, topicFault } from '../auth/index.ts';
import { REASON } from '../validation/index.ts';
import type { Connection } from './connection.ts';
import type { Ingress } from './ingress.ts';
import type { KeyRotation } from './key-rotation.ts';
import type { MessageRouter } from './message-router.ts';
import { reply } from './replies.ts';
import type { SessionSender } from './session-sender.ts';
import type { SwitchConnections } from './switch-connections.ts';
import type { ThrottledLog } from './throttled-log.ts';

export interface SubscriptionsOptions {
  config: BrokerConfig;
  authenticator: Pick<Authenticator, 'directory'>;
  store: BrokerStore;
  messageRouter: MessageRouter;
  ingress: Ingress;
  recorder: FeedRecorder;
  counters: Counters;
  clock: Clock;
  log: ThrottledLog;
  keyRotation: KeyRotation;
  switches: SwitchConnections;
  roaming: { hasPeers: boolean; missingOf(clientId: string): string[] };
  interestSettled: () => Promise<unknown>;
}

const REASON_CODES = {
  TOPIC_INVALID: REASON.topicFilterInvalid,
  TOPIC_FORBIDDEN: REASON.notAuthorized,
  SUBSCRIPTIONS_EXHAUSTED: REASON.quotaExceeded,
};

interface Refusal {
  filter: string;
  code: keyof typeof REASON_CODES;
  reason: string;
}

/** A connection's subscription changes that are not acknowledged yet. */
interface Pending {
  /** Whether each changed filter will be subscribed. */
  filters: Map<string, boolean>;
  /** How many filters the session will have. */
  count: number;
  last: Promise<void> | undefined;
}

/** The broker-wide limit on filters is this times `limits.connectionsMax`, and at least twice `limits.subscriptionsPerClientMax`. */
const FILTERS_PER_CONNECTION = 50;
/** A repeated subscription is unchanged if these are equal. */
const OPTIONS = ['qos', 'nl', 'rap', 'rh', 'subscriptionIdentifier'] as const;
const RECOUNT_MS = 1_000;
const REFUSED_FILTERS_LOGGED_MAX = 10;
const FILTER_CHARS_LOGGED_MAX = 256;

/** Handles SUBSCRIBE and UNSUBSCRIBE. Changes take effect in journal order, and are acknowledged in that order. */
export class Subscriptions {
  readonly #options: SubscriptionsOptions;
  readonly #pending = new WeakMap<SessionSender, Pending>();
  /** Each session's last change that awaits the journal. It can outlast its connection. */
  readonly #changing = new Map<Session, Promise<unknown>>();
  #countedMs: number | undefined;

  constructor(options: SubscriptionsOptions) {
    this.#options = options;
  }

  subscribe(connection: Connection, sender: SessionSender, packet: ISubscribePacket): Promise<void> {
    const { store, messageRouter, interestSettled } = this.#options;
    const subscriptionIdentifier = packet.properties?.subscriptionIdentifier;
    const accepted = new Map<string, StoredSubscription>();
    const withRetained = new Map<string, StoredSubscription>();
    const refusals: Refusal[] = [];
    const granted = packet.subscriptions.map((requested) => {
      const refusal = this.#refusalOf(connection, sender, requested.topic);
      if (refusal !== undefined) {
        refusals.push(refusal);
        return connection.mqtt5 === undefined ? REASON.unspecifiedError : REASON_CODES[refusal.code];
      }
      const subscription = subscriptionIdentifier === undefined ? requested : { ...requested, subscriptionIdentifier };
      accepted.set(requested.topic, subscription);
      if (wantsRetained(subscription, this.#plan(sender, requested.topic, true)))
        withRetained.set(requested.topic, subscription);
      return requested.qos;
    });
    this.#report(connection, refusals);
    if (accepted.has(SWITCHES_TOPIC)) this.#options.switches.register(connection, packet.properties?.userProperties);
    if (accepted.has(RECEIVERS_TOPIC))
      this.#options.switches.sendReceivers(connection, packet.properties?.userProperties);
    // Pause delivery until SUBACK is sent: subscribing queues a persistent session's retained messages, which clients expect
    // after it.
    const resume = sender.isPersistent ? sender.pause() : undefined;
    // The topics already retained when the subscription took effect. Only these are sent as retained after SUBACK; a topic first
    // retained later is delivered live.
    const existing = new Set<string>();
    const settle = (): Promise<unknown> => {
      for (const filter of withRetained.keys()) {
        for (const { retained } of store.state.retainedFor(sender.session.indexedFilter(filter)))
          existing.add(retained.topic);
      }
      // SUBACK waits for the other brokers, so that any message published after it is delivered.
      return interestSettled();
    };
    const added = accepted.size === 0 ? undefined : this.#add(connection, sender, [...accepted.values()]).then(settle);
    return this.#acknowledge(connection, sender, added, () => {
      if ([...accepted.values()].every(({ topic, qos }) => this.#willLast(connection, topic, qos)))
        reply(connection, { cmd: 'suback', messageId: packet.messageId as number, granted }, refusals[0]?.reason);
      if (accepted.has(KEY_OFFER_TOPIC)) this.#options.keyRotation.sendOffer(connection);
      resume?.();
      this.#askForZigbeeNames(connection, accepted);
      this.#listAccountGroups(connection, accepted);
      // The subscriber has had a newer message on these topics, which is not stored yet.
      for (const topic of this.#options.ingress.retaining.earlyTopics()) existing.delete(topic);
      for (const subscription of withRetained.values()) messageRouter.sendRetained(sender, subscription, existing);
      this.announce(
        connection,
        'subscribes',
        packet.subscriptions.map((each, at) => ({ ...each, qos: granted[at] })),
      );
    });
  }

  /**
   * zigbee2mqtt does not repeat its device list on reconnecting, so a rename in the meantime would be missed. It has no request for the
   * list, but publishes all names after a request to end pairing mode. The request `options` would too, but rewrites its configuration file.
   */
  #askForZigbeeNames({ client, permissions, sender }: Connection, filters: ReadonlyMap<string, unknown>): void {
    const base = /^(.+)\/bridge\/state$/.exec(client.will?.topic ?? '')?.[1];
    if (base === undefined || !filters.has(`${base}/#`)) return;
    const topic = `${base}/bridge/request/permit_join`;
    if (this.#options.recorder.zigbeePathOf(`${base}/bridge/info`) === 'bridge/info' && permissions?.mayRead(topic))
      sender?.offer(volatileMessage(topic, Buffer.from('{"time":0}')), topic, 0, false);
  }

  /** Lets a command find the accounts that it needs, since no topic filter can select them. */
  #listAccountGroups({ identity, sender }: Connection, filters: ReadonlyMap<string, unknown>): void {
    if (identity === undefined || !isAdmin(identity)) return;
    const { config, authenticator } = this.#options;
    const prefix = groupTopic(config.site, '');
    for (const topic of filters.keys()) {
      if (!topic.startsWith(prefix) || /[+#]/.test(topic)) continue;
      const names = authenticator.directory.namesIn(unescaped(topic.slice(prefix.length)) as AccountGroup);
      sender?.offer({ ...volatileMessage(topic, Buffer.from(JSON.stringify(names))), retain: true }, topic, 0, false);
    }
  }

  unsubscribe(connection: Connection, sender: SessionSender, packet: IUnsubscribePacket): Promise<void> {
    const filters = packet.unsubscriptions;
    const granted = filters.map((filter) =>
      this.#plan(sender, filter, false) ? REASON.success : REASON.noSubscriptionExisted,
    );
    return this.#acknowledge(connection, sender, this.#remove(connection, sender, filters), () => {
      if (filters.every((filter) => this.#willLast(connection, filter, undefined)))
        reply(connection, { cmd: 'unsuback', messageId: packet.messageId as number, granted });
      this.announce(connection, 'unsubscribes', filters);
    });
  }

  /** Publishes a `$SYS` event in the format of Aedes. */
  announce({ client }: Connection, event: 'subscribes' | 'unsubscribes', subs: readonly unknown[]): void {
    if (subs.length === 0) return;
    const { config, messageRouter } = this.#options;
    messageRouter.routeEvent(`$SYS/${config.id}/new/${event}`, () =>
      JSON.stringify({ clientId: clientIdOf(client.id), subs }),
    );
  }

  /**
   * Whether a filter will still have this QoS, or none, when a client with a temporary in-memory session gets its stored one back. Callers
   * do not acknowledge a change that would be undone. Gateways subscribe on each connection.
   */
  #willLast(connection: Connection, filter: string, qos: number | undefined): boolean {
    const { isCommandOnly, isResumed, expiryS, identity, permissions, client } = connection;
    const { store, switches, roaming } = this.#options;
    if (!isCommandOnly || identity?.role === 'gateway') return true;
    const stored = isResumed || expiryS ? store.state.sessions.get(client.id) : undefined;
    if (stored !== undefined && stored.subscriptions.get(filter)?.qos !== qos) return false;
    // An UNSUBSCRIBE in another copy of the session would overrule the stored subscription. A switch is exempt, as below.
    const isOnlyCopy = connection.holders.length === 0 && roaming.missingOf(client.id).length === 0;
    if (stored !== undefined && qos !== undefined)
      if (isOnlyCopy || [...stored.subscriptions.keys()].some((each) => switches.isCommand(each))) return true;
    // Another broker may have the session. A switch is acknowledged anyway, since it may take no commands until then.
    return client._cleanStart || !roaming.hasPeers || permissions?.isDevice === true || switches.isCommand(filter);
  }

  #add(connection: Connection, sender: SessionSender, subscriptions: StoredSubscription[]): Promise<unknown> {
    const { messageRouter } = this.#options;
    const { isPersistent, session } = sender;
    const add = (): void => {
      for (const subscription of subscriptions) {
        session.subscriptions.set(subscription.topic, subscription);
        messageRouter.clean.add(session.indexedFilter(subscription.topic), session, subscription.qos);
      }
    };
    if (subscriptions.every((each) => this.#needsNoJournal(connection, sender, each))) {
      if (!isPersistent) add();
      return Promise.resolve();
    }
    if (!isPersistent) return this.#inJournalOrder(connection, sender, add);
    const { claimMs: stampMs } = connection;
    const isProvisional = connection.transfer !== undefined;
    const stamped = subscriptions.map((each) => (stampMs === undefined ? each : { ...each, stampMs, isProvisional }));
    return this.#commit(sender, { kind: 'subscribe', clientId: session.clientId, subscriptions: stamped });
  }

  /**
   * Whether a subscription can take effect at once: nothing that it must follow awaits the journal, and it changes nothing that is stored.
   * A device that sleeps subscribes at every wake.
   */
  #needsNoJournal(
    connection: Connection,
    { isPersistent, session }: SessionSender,
    wanted: StoredSubscription,
  ): boolean {
    const { store, ingress } = this.#options;
    const { topic } = wanted;
    if (connection.pendingPublishes > (connection.hasDeferredBirth ? 1 : 0) || this.#changing.has(session))
      return false;
    if (topic.startsWith('$share/') || topic.startsWith('$shard/') || ingress.retaining.mayMatch(topic)) return false;
    // Other clients can afford to wait, and so also follow the pending messages of bridges and other brokers.
    if (!isPersistent) return connection.isReturning;
    const stored = session.subscriptions.get(topic);
    // While another copy of the session may exist, the time of each subscription decides against an UNSUBSCRIBE there.
    if (session.move !== undefined || connection.holders.length > 0) return false;
    if (stored === undefined || OPTIONS.some((option) => stored[option] !== wanted[option])) return false;
    if (wanted.qos === 0 || !wantsRetained(wanted, false)) return true;
    // The journal record is what queues retained messages of QoS 1 and 2.
    for (const { retained } of store.state.retainedFor(session.indexedFilter(topic)))
      if (retained.qos > 0) return false;
    return true;
  }

  #remove(connection: Connection, sender: SessionSender, filters: string[]): Promise<unknown> {
    const { isPersistent, session } = sender;
    const { claimMs: stampMs } = connection;
    if (isPersistent)
      return this.#commit(sender, { kind: 'unsubscribe', clientId: session.clientId, filters, stampMs });
    return this.#inJournalOrder(connection, sender, () => {
      for (const filter of filters)
        if (session.subscriptions.delete(filter))
          this.#options.messageRouter.clean.remove(session.indexedFilter(filter), session);
    });
  }

  #commit({ session }: SessionSender, record: BrokerRecord): Promise<unknown> {
    return this.#track(session, this.#options.store.commit(record));
  }

  /**
   * Applies `change` after pending journal writes, or the subscriber would miss earlier retained messages or get them without the
   * flag.
   */
  #inJournalOrder(connection: Connection, { session }: SessionSender, change: () => void): Promise<unknown> {
    const applied = new Promise<void>((resolve) => {
      this.#options.store.after(() => {
        if (connection.sender !== undefined) change();
        resolve();
      });
    });
    return this.#track(session, applied);
  }

  #track(session: Session, change: Promise<unknown>): Promise<unknown> {
    const forget = (): void => {
      if (this.#changing.get(session) === change) this.#changing.delete(session);
    };
    this.#changing.set(session, change);
    change.then(forget, forget);
    return change;
  }

  #acknowledge(
    connection: Connection,
    sender: SessionSender,
    change: Promise<unknown> | undefined,
    send: () => void,
  ): Promise<void> {
    const pending = this.#pendingOf(sender);
    const done: Promise<void> = Promise.all([pending.last, change]).then(() => {
      if (pending.last === done) this.#pending.delete(sender);
      // If the connection became command-only while the change was pending, the change may not be replicated. Close without an ack.
      if (connection.isCommandOnly && sender.isPersistent) connection.client.close();
      else if (connection.sender !== undefined) send();
    });
    pending.last = done;
    return done;
  }

  #pendingOf(sender: SessionSender): Pending {
    const pending = this.#pending.get(sender) ?? {
      filters: new Map(),
      count: sender.session.subscriptions.size,
      last: undefined,
    };
    this.#pending.set(sender, pending);
    return pending;
  }

  #willHave(sender: SessionSender, filter: string): boolean {
    return this.#pendingOf(sender).filters.get(filter) ?? sender.session.subscriptions.has(filter);
  }

  /** Records a pending subscribe or unsubscribe. Returns whether it changes the session's set of filters. */
  #plan(sender: SessionSender, filter: string, isSubscribed: boolean): boolean {
    if (this.#willHave(sender, filter) === isSubscribed) return false;
    const pending = this.#pendingOf(sender);
    pending.filters.set(filter, isSubscribed);
    pending.count += isSubscribed ? 1 : -1;
    return true;
  }

  #refusalOf({ permissions, identity }: Connection, sender: SessionSender, filter: string): Refusal | undefined {
    const fault = topicFault(filter);
    if (fault !== undefined) return { filter, code: 'TOPIC_INVALID', reason: fault.message };
    if (filter.startsWith('$share/') && parseShareFilter(filter) === undefined) {
      return { filter, code: 'TOPIC_INVALID', reason: 'Expected $share/GROUP/FILTER.' };
    }
    if (!permissions?.maySubscribe(filter)) {
      const reason = permissions?.scopeRefusalOf(filter) ?? `The account may not subscribe to "${filter}".`;
      return { filter, code: 'TOPIC_FORBIDDEN', reason };
    }
    const max = this.#options.config.limits.subscriptionsPerClientMax;
    if (this.#willHave(sender, filter)) return undefined;
    const code = 'SUBSCRIPTIONS_EXHAUSTED';
    // Commands read accounts with a filter for each.
    if (this.#pendingOf(sender).count >= max && !(identity && isAdmin(identity)))
      return { filter, code, reason: `The limit is ${max} filters (limits.subscriptionsPerClientMax).` };
    if (this.#takeShare(accountOf(sender.session.clientId))) return undefined;
    return { filter, code, reason: "The account has used up its share of the broker's filters." };
  }

  /**
   * Charges one filter to the account's quota; false if there is no room. Removing a filter does not refund the quota, because that happens
   * in many places. Instead, all filters are recounted when the quota is full.
   */
  #takeShare(account: string): boolean {
    const { config, counters, store, messageRouter, clock } = this.#options;
    const { connectionsMax, subscriptionsPerClientMax } = config.limits;
    const max = Math.max(FILTERS_PER_CONNECTION * connectionsMax, 2 * subscriptionsPerClientMax);
    const quota = counters.quotas.of('subscriptions', max);
    if (this.#countedMs === undefined || (quota.used >= max && clock.monotonicMs() - this.#countedMs >= RECOUNT_MS)) {
      this.#countedMs = clock.monotonicMs();
      quota.clear();
      for (const session of new Set([...store.state.sessions.values(), ...messageRouter.connectedSessions()]))
        quota.add(accountOf(session.clientId), session.subscriptions.size);
    }
    return quota.take(account);
  }

  /** Logs refused filters, one line per error code, since a SUBSCRIBE may hold tens of thousands of them. */
  #report({ identity, client, address }: Connection, refusals: readonly Refusal[]): void {
    const { counters, log } = this.#options;
    counters.refused += refusals.length;
    for (const code of new Set(refusals.map((each) => each.code))) {
      const some = refusals.filter((each) => each.code === code);
      const filters = some
        .slice(0, REFUSED_FILTERS_LOGGED_MAX)
        .map(({ filter }) => filter.slice(0, FILTER_CHARS_LOGGED_MAX));
      const fields = { code, address, username: identity?.username, clientId: client.id, filters };
      log.warn({ ...fields, count: some.length, reason: some[0]?.reason }, 'subscriptions rejected');
    }
  }
}
