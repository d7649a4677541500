import { randomUUID } from 'node:crypto';
import type { MqttClient } from 'mqtt';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { type Clock, MINUTE_MS, waitAtMost } from '../../../core/base/time/index.ts';
import type { BrokerConnector } from '../../../core/net/mqtt/index.ts';
import type { AutomationFault } from '../../../core/protocol/automations/automation-facts.ts';
import {
  type ListedSwitch,
  RECEIVERS_TOPIC,
  type Receivers,
  receiversSchema,
  SWITCHES_TOPIC,
} from '../../../core/protocol/automations/switch-list.ts';
import { deviceReplySchema, meshTopic, parseShadowRequest } from '../../../core/protocol/index.ts';
import { factText } from '../../../core/protocol/wording/automation-text.ts';
import { adminAccount } from '../../admin/accounts.ts';
import type { Shadows } from '../../devices/shadows/index.ts';
import { decryptDestinations, type Sender } from '../notifications/index.ts';
import { mayRunUnattended } from './core/actor.ts';
import { isLeftOn } from './core/controller.ts';
import { type Action, type Message, onOff, type Target } from './core/rule.ts';
import type { Output } from './core/table.ts';
import type { Effects } from './engine.ts';
import { Outages } from './outages.ts';

const EXPIRY_S = 5;
/** How long an enter action may wait in a session whose connection has died unnoticed. A leave action does not expire. */
const QUEUED_ENTER_S = 300;
/** How long the brokers get to say who receives a topic, and to confirm the list of switches. */
const RESPONSE_MS = { receivers: 1_000, list: 15_000 };
const REDIAL_MS = 2_000;
/**
 * How often the list of switches that automations control is resent to each broker. A broker keeps only the last list that it received,
 * which may be from an out-of-date gateway.
 */
const RELIST_MS = 10_000;
/** The codes with which a device refuses a `gpio` call for an output that it lacks. */
const NO_SUCH_SWITCH = ['DEVICE_METHOD_UNKNOWN', 'DEVICE_ARGUMENTS_INVALID', 'SWITCH_UNKNOWN'];

export interface MeshEffectsOptions {
  site: string;
  keys: SiteKeyRing;
  sender: Pick<Sender, 'send'>;
  connector: BrokerConnector;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  shadows: Pick<Shadows, 'desire'>;
  ownName: (device: string) => string;
  outputs: () => Iterable<Output>;
  canIngest: () => boolean;
  /**
   * Receives the switches' MQTT messages directly while normal ingestion is down because a broker or this gateway cannot store readings.
   */
  onReport: (topic: string, payload: Buffer) => void;
}

/**
 * Sends automations' commands on separate MQTT connections, since the gateway's account may not publish on devices' topics. A switch's commands use
 * QoS 0 and a short expiry, so that they are not queued and delivered late. It also registers the switches with every broker, so that a
 * broker that has to refuse devices still lets the switches connect.
 */
export class MeshEffects implements Effects {
  readonly outages = new Outages();
  readonly #options: MeshEffectsOptions;
  /** By URL. `listed` is the list of switches that the broker has. */
  readonly #links = new Map<string, { client: MqttClient; listed?: string }>();
  /**
   * The id prefix of the `off` calls that brokers get with the list of switches. A device runs each call id only once, so the prefix
   * changes with every GPIO command. Otherwise a broker could not turn the same switch off a second time.
   */
  #listId = randomUUID();
  #dialledMs = 0;
  /** The brokers that have not confirmed the last list of switches, by URL. */
  readonly #unlisted = new Map<string, { overdueMs: number; error: string }>();
  /** Keeps the actions in order, although the brokers may respond to their queries in another. */
  readonly #inOrder = serial();

  constructor(options: MeshEffectsOptions) {
    this.#options = options;
  }

  get isConnected(): boolean {
    return this.#clients().length > 0;
  }

  use(isNeeded: boolean): boolean {
    const { connector, clock } = this.#options;
    if (!this.#options.canIngest()) this.outages.noteRefusal(clock.wallMs());
    const list = this.#switchList();
    const userProperties = { switch: list, ...(!this.#options.canIngest() && { reports: '1' }) };
    const listed = JSON.stringify([userProperties, Math.floor(clock.monotonicMs() / RELIST_MS)]);
    for (const [url, link] of this.#links) {
      if (!link.client.connected || link.listed === listed) continue;
      link.listed = listed;
      const properties = list.length > 0 ? { userProperties } : {};
      const pending = this.#unlisted.getOrInsert(url, {
        overdueMs: clock.monotonicMs() + RESPONSE_MS.list,
        error: 'no response',
      });
      link.client.subscribe(SWITCHES_TOPIC, { qos: 0, properties }, (error) => {
        if (error) pending.error = messageOf(error);
        else this.#unlisted.delete(url);
      });
    }
    if (!isNeeded) {
      for (const { client } of this.#links.values()) client.end(!client.connected);
      this.#links.clear();
      this.#unlisted.clear();
    } else if (!this.isConnected || clock.monotonicMs() - this.#dialledMs >= REDIAL_MS) {
      this.#dialledMs = clock.monotonicMs();
      for (const url of connector.urls) if (!this.#links.has(url)) this.#links.set(url, { client: this.#connect(url) });
    }
    return this.isConnected;
  }

  faults(): AutomationFault[] {
    const { clock, connector } = this.#options;
    return [...this.#unlisted].flatMap(([url, { overdueMs, error }]) =>
      clock.monotonicMs() < overdueMs || !connector.urls.includes(url)
        ? []
        : { kind: 'unregistered', broker: URL.parse(url)?.host ?? '', error },
    );
  }

  async switch({ ownName, output, commands }: Target, isOn: boolean, leaseMs?: number): ReturnType<Effects['switch']> {
    if (commands !== undefined) return void (await this.#publish(commands[onOff(isOn)]));
    this.#listId = randomUUID();
    return this.#call(ownName, 'gpio', { output, value: Number(isOn), leaseMs }).then(
      () => isOn,
      ({ cause }: Error) => (NO_SUCH_SWITCH.includes(cause as string) ? 'absent' : null),
    );
  }

  async run(
    action: Action,
    { rule, isEntered, reasonFact }: Parameters<Effects['run']>[1],
    isRetry = false,
  ): Promise<void> {
    const { site, keys, sender, clock, shadows, ownName } = this.#options;
    const { name = '', when = '' } = rule ?? {};
    // A message without a rule is part of a switch's command.
    if (action.kind === 'publish') await (rule ? this.#deliver(action, isEntered, isRetry) : this.#publish(action));
    else if (action.kind === 'call') {
      const device = ownName(action.device);
      const responses = await this.#receiversOf(meshTopic(site, device, 'cmd'));
      // Calls it even without a known receiver, which may be on a broker that this gateway does not use.
      const isAbsent = !responses.some(({ isConnected }) => isConnected);
      const offline = new LatticeError('UNREACHABLE', `${action.device} is offline`);
      if (isAbsent && isRetry) throw offline;
      await this.#call(device, action.method, action.params).catch((error: Error) =>
        Promise.reject(isAbsent && error.cause === undefined ? offline : error),
      );
    } else if (action.kind === 'shadow') {
      const request = parseShadowRequest({ state: { desired: action.settings } });
      await shadows.desire(site, ownName(action.device), request, `automation ${name}`);
    } else {
      const atMs = Math.floor(clock.wallMs());
      const state = isEntered ? 'firing' : 'resolved';
      const summary = `${name} is ${onOff(isEntered)}: ${factText(reasonFact)}`;
      const event = { id: randomUUID(), site, rule: name, when, state, summary, atMs, sinceMs: atMs } as const;
      const sent = {
        ...event,
        device: 'site',
        devices: [],
        count: 0,
        isRoutine: true,
        facts: { kind: 'notice' } as const,
      };
      // The request may have arrived, so its failure must not look like one that is retried.
      for (const destination of decryptDestinations(action.secret, keys))
        await sender
          .send(destination, sent, new AbortController().signal)
          .catch((error: unknown) => Promise.reject(new Error(messageOf(error))));
    }
  }

  #switchList(): string[] {
    const { site, outputs } = this.#options;
    return [...outputs()].flatMap((each, index) => {
      const { target, mode, rule } = each;
      if (target === undefined) return [];
      const { ownName, output, commands } = target;
      const call = { id: `${this.#listId}-${index}`, method: 'gpio', params: { output, value: 0 } };
      const { topic, payload } = commands?.off ?? {
        topic: meshTopic(site, ownName, 'cmd'),
        payload: JSON.stringify(call),
      };
      // `safe` is the command that a broker may send when it shuts down. It is never `on`, since whether a switch may be on depends
      // on the schedule and the timers, which a broker does not know.
      const needsOff = mode !== 'idle' && !isLeftOn(rule) && !(rule && mayRunUnattended(rule, each));
      return JSON.stringify({
        topic,
        ...(needsOff && { safe: payload }),
      } satisfies ListedSwitch);
    });
  }

  #connect(url: string): MqttClient {
    const { keys, clock, onReport } = this.#options;
    const client = this.#options.connector.connect(url, {
      ...adminAccount(keys.siteKey),
      clientId: `automations-${randomUUID()}`,
      protocolVersion: 5,
      keepalive: EXPIRY_S,
      connectTimeout: 3_000,
      queueQoSZero: false,
      // Otherwise MQTT.js skips a repeated subscription, which carries the new list of switches.
      resubscribe: false,
    });
    client.setMaxListeners(0);
    client.on('message', (topic, payload) => {
      if (topic === SWITCHES_TOPIC) this.outages.noteRefusal(clock.wallMs());
      else if (topic !== RECEIVERS_TOPIC) onReport(topic, payload);
    });
    let wasUp = false;
    client.on('connect', () => {
      wasUp = true;
    });
    client.on('connect', () => this.outages.noteBroker(url, true, clock.wallMs())).on('error', () => client.end(true));
    return client.on('close', () => {
      if (this.#links.get(url)?.client !== client) return;
      this.#links.delete(url);
      // A broker that is down has its own problem in `status`. One that closes the connection over the list stays listed here.
      if (!wasUp) this.#unlisted.delete(url);
      this.outages.noteBroker(url, false, clock.wallMs());
    });
  }

  /** The connected clients, with the preferred broker's first. */
  #clients(): MqttClient[] {
    return this.#options.connector.urls
      .flatMap((url) => this.#links.get(url)?.client ?? [])
      .filter(({ connected }) => connected);
  }

  #connected(): MqttClient {
    const [client] = this.#clients();
    if (client !== undefined) return client;
    throw new LatticeError('UNREACHABLE', 'The broker is unreachable.');
  }

  async #publish({ topic, payload }: Message): Promise<void> {
    await this.#connected().publishAsync(topic, payload, { qos: 0, properties: { messageExpiryInterval: EXPIRY_S } });
  }

  /** Publishes an action's message, and rejects with UNREACHABLE if no receiver was connected. */
  async #deliver(message: Message, isEntered: boolean, isRetry: boolean): Promise<void> {
    const { topic, payload } = message;
    const responses = await this.#receiversOf(topic);
    if (!responses.some(({ isConnected }) => isConnected)) {
      // The first attempt is still published, for those who watch all topics.
      if (!isRetry) await this.#publish(message);
      throw new LatticeError('UNREACHABLE', `no connected device subscribes to ${topic}`);
    }
    const queueing = responses.find(({ canQueue }) => canQueue)?.client;
    if (queueing === undefined) return this.#publish(message);
    // A persistent session keeps the message, in case its connection has died unnoticed, or another receiver is the connected one.
    const properties = isEntered ? { messageExpiryInterval: QUEUED_ENTER_S } : {};
    const acknowledged = queueing.publishAsync(topic, payload, { qos: 1, properties });
    await waitAtMost(this.#options.clock, EXPIRY_S * 1_000, acknowledged);
  }

  /** Asks each broker who receives a topic. Rejects with UNREACHABLE if only a broker that does not respond may have a receiver. */
  async #receiversOf(topic: string): Promise<(Receivers & { client: MqttClient })[]> {
    const [clients, id] = [this.#clients(), randomUUID()];
    const responses: (Receivers & { client: MqttClient })[] = [];
    const ask = async (client: MqttClient): Promise<void> => {
      const responded = Promise.withResolvers<void>();
      const hear = (heard: string, payload: Buffer): void => {
        const response = heard === RECEIVERS_TOPIC ? tryParseJson(payload, receiversSchema) : undefined;
        if (response?.id !== id) return;
        responses.push({ ...response, client });
        responded.resolve();
      };
      client
        .on('message', hear)
        .subscribe(RECEIVERS_TOPIC, { qos: 0, properties: { userProperties: { id, topic } } }, () => {});
      await waitAtMost(this.#options.clock, RESPONSE_MS.receivers, responded.promise);
      client.off('message', hear);
    };
    const asked = Promise.all(clients.map(ask));
    await this.#inOrder(() => asked);
    if (responses.length === clients.length || responses.some(({ isConnected }) => isConnected)) return responses;
    throw new LatticeError('UNREACHABLE', 'a broker does not respond');
  }

  /** Unlike `lattice device call`, it sends the call once: a repeated `on` could overtake a later `off`. */
  async #call(device: string, method: string, params: object): Promise<void> {
    const { site, clock } = this.#options;
    const [client, id] = [this.#connected(), randomUUID()];
    const replyTopic = meshTopic(site, device, 'reply');
    const replied = Promise.withResolvers<void>();
    // A device replies to a pulse when it has ended.
    const pulseMs = method === 'gpio' && 'pulseMs' in params ? Math.min(Number(params.pulseMs) || 0, MINUTE_MS) : 0;
    const waitS = EXPIRY_S + Math.ceil(pulseMs / 1_000);
    let fault: { reason: string; code?: string } | undefined = {
      reason: `${device} did not reply within ${waitS} s`,
    };
    const hear = (topic: string, payload: Buffer): void => {
      const reply = topic === replyTopic ? tryParseJson(payload, deviceReplySchema) : undefined;
      if (reply?.id !== id) return;
      fault = 'code' in reply ? reply : undefined;
      replied.resolve();
    };
    const payload = JSON.stringify({ id, method, params, notAfter: Math.round(clock.wallMs() + EXPIRY_S * 1_000) });
    const clients = this.#clients();
    for (const each of clients) each.on('message', hear);
    try {
      // There is no need to await the subscription, since the broker handles it before the call.
      client.subscribe(replyTopic, () => {});
      await this.#publish({ topic: meshTopic(site, device, 'cmd'), payload });
      await waitAtMost(clock, waitS * 1_000, replied.promise);
    } finally {
      for (const each of clients) each.off('message', hear);
    }
    if (fault !== undefined)
      throw new LatticeError('DEVICE_CALL_FAILED', fault.reason.slice(0, 200), { cause: fault.code });
  }
}
