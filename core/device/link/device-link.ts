import type { IClientOptions, MqttClient } from 'mqtt';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import type { Random } from '../../base/random/index.ts';
import { type Clock, type Timer, waitAtMost } from '../../base/time/index.ts';
import { BROKERS_TOPIC, type DeviceMeta, KEY_OFFER_TOPIC, meshTopic, type TopicKind } from '../../protocol/index.ts';
import { type BrokerTransport, brokerClient } from './broker-client.ts';
import { connectError, isTurnedAway } from './connect-error.ts';
import type { ConnectGate } from './connect-gate.ts';
import type { DeviceLogin } from './device-login.ts';
import type { KnownNodes } from './known-nodes.ts';
import { type ConnectionEnd, Roaming } from './roaming.ts';

/**
 * A device's connection to the mesh. It connects to a broker (see BrokerChoice), publishes `online` and its metadata, and fails
 * over after a jittered delay. The last will is `offline`.
 *
 * When its broker drains or its preferred broker returns, it stops accepting messages, waits for outstanding PUBACKs, disconnects
 * and reconnects elsewhere. The caller sees an ordinary `down` and `up`.
 *
 * The caller must republish unacknowledged messages after `down`. mqtt.js could resend them, but it hides what is in flight and
 * never calls back for lost messages. So each connection is a new client with a clean session, and no acknowledgement is reported
 * after `down`.
 */
export interface Link {
  readonly isUp: boolean;
  /**
   * Calls onAcknowledged once, on PUBACK at QoS 1 or on write at QoS 0, and never after `down`. Returns false without sending if
   * the link is down.
   */
  publish(kind: TopicKind, payload: string | Uint8Array, options: PublishOptions, onAcknowledged?: () => void): boolean;
  start(): void;
  /** Publishes `offline` and disconnects, within about a second. Idempotent. */
  stop(): Promise<void>;
}

export interface PublishOptions {
  qos: 0 | 1;
  retain?: boolean;
  /** Replaces the kind's topic. */
  topic?: string;
  /** Drops the message from the MQTT client's memory once it is sent, instead of keeping it until the PUBACK. The PUBACK is ignored. */
  isUntracked?: boolean;
}

export interface DeviceLinkEvents {
  /** Connected; `meta` and `availability` have already been sent. */
  up(broker: string): void;
  /** The connection ended; unacknowledged messages must be republished. */
  down(error: LatticeError): void;
  /** A connect attempt failed: AUTH_FAILED, CERTIFICATE_INVALID or UNREACHABLE. */
  refused(error: LatticeError): void;
  /** A message arrived on one of the topics in `hears`. */
  heard?(kind: TopicKind, payload: Uint8Array): void;
  /** A message arrived on one of `foreign.filters`. */
  heardForeign?(topic: string, payload: Uint8Array): void;
}

/** The topics and availability payloads of third-party firmware. `availability` is empty if it has none. */
export interface ForeignTopics extends Record<'state' | 'availability' | 'online' | 'offline', string> {
  /** The filters of its commands. */
  filters?: readonly string[] | undefined;
}

export interface DeviceLinkOptions extends BrokerTransport {
  site: string;
  device: string;
  meta: DeviceMeta;
  /** Initial broker URLs; Lattice brokers advertise the others. */
  brokers: readonly string[];
  /** The index of the preferred broker, if any; see BrokerChoice. */
  ownBroker?: number;
  /** Default: the link saves no brokers, and searches for none. */
  nodes?: KnownNodes | undefined;
  username?: string | undefined;
  password?: string | undefined;
  /** Replaces `username` and `password`, and follows a rotation of the site key. */
  login?: DeviceLogin | undefined;
  /** The device topics to subscribe to, at QoS 0. */
  hears?: readonly TopicKind[];
  clock: Clock;
  random: Random;
  gate?: ConnectGate;
  /** Replaces Lattice's topics for readings and availability; no `meta` is published. */
  foreign?: ForeignTopics | undefined;
  events: DeviceLinkEvents;
}

const CONNECT_TIMEOUT_MS = 10_000;
const KEEPALIVE_S = 30;
const OFFLINE_TIMEOUT_MS = 500;
/** How long to wait for PUBACKs before switching brokers; the rest is resent. */
const LEAVE_TIMEOUT_MS = 2_000;
/** The delay before answering `offline` with `online`, so that two clients with one device id do not loop tightly. */
const REASSERT_DELAY_MS = 500;

export class DeviceLink implements Link {
  readonly #options: DeviceLinkOptions;
  readonly #stopping = new AbortController();
  readonly #roaming: Roaming;
  #client: MqttClient | undefined;
  #isLeaving = false;
  /** The failed attempts since the last connection or search. */
  #failures = 0;
  #lastBroker: string | undefined;
  #reassertTimer: Timer | undefined;
  #running: Promise<void> | undefined;

  constructor(options: DeviceLinkOptions) {
    this.#options = options;
    this.#roaming = new Roaming({ ...options, onLeave: () => this.#leave() });
  }

  get isUp(): boolean {
    return this.#client !== undefined && !this.#isLeaving;
  }

  start(): void {
    this.#running ??= this.#run();
  }

  publish(
    kind: TopicKind,
    payload: string | Uint8Array,
    options: PublishOptions,
    onAcknowledged?: () => void,
  ): boolean {
    const client = this.#client;
    if (client === undefined || this.#isLeaving) return false;
    const { qos, retain = false, isUntracked, topic = this.#topicOf(kind) } = options;
    if (topic === '') return false;
    const untrack = isUntracked && { cbStorePut: () => void client.removeOutgoingMessage(client.getLastMessageId()) };
    client.publish(topic, payload as string | Buffer, { qos, retain, ...untrack }, (error) => {
      // mqtt.js also calls back, with an error, when it discards its queue.
      if (!error && this.#client === client) onAcknowledged?.();
    });
    return true;
  }

  async stop(): Promise<void> {
    if (this.#stopping.signal.aborted) return this.#running;
    if (this.isUp && this.#topicOf('availability') !== '') {
      const published = new Promise<void>((resolve) => {
        this.publish('availability', this.#payloadOf('offline'), { qos: 1, retain: true }, resolve);
      });
      await waitAtMost(this.#options.clock, OFFLINE_TIMEOUT_MS, published);
    }
    this.#stopping.abort();
    this.#roaming.stop();
    this.#reassertTimer?.cancel();
    return this.#running;
  }

  async #run(): Promise<void> {
    const { gate } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await this.#roaming.wait(signal);
      const leaveGate = (await gate?.enter()) ?? (() => {});
      try {
        if (!signal.aborted) this.#roaming.ended(await this.#connection(this.#roaming.next(), leaveGate));
      } finally {
        leaveGate();
      }
      if (this.#failures >= this.#roaming.size && !signal.aborted) await this.#search(signal);
    }
  }

  /** Tries the brokers that claim to be the site's, until one proves it. */
  async #search(signal: AbortSignal): Promise<void> {
    const { nodes } = this.#options;
    for (const broker of (await nodes?.search(signal).catch(() => [])) ?? []) {
      if (signal.aborted || this.#failures === 0) break;
      this.#roaming.ended(await this.#connection(broker, () => {}, nodes?.siteTls));
    }
    this.#failures = 0;
  }

  /** Runs one connection, from the attempt until it closes. */
  #connection(broker: string, leaveGate: () => void, tls = this.#options.tls): Promise<ConnectionEnd> {
    const { events, openStream, clock } = this.#options;
    this.#failures += 1;
    const { signal } = this.#stopping;
    return new Promise((resolve) => {
      let client: MqttClient;
      try {
        client = brokerClient(broker, this.#clientOptions(), { tls, openStream });
      } catch (error) {
        // An invalid URL or certificate; the next broker may still work.
        events.refused(new LatticeError('UNREACHABLE', `${broker}: ${messageOf(error)}.`, { cause: error }));
        resolve('failed');
        return;
      }
      let ended = false;
      let wasUp = false;
      const end = (error: LatticeError, how: ConnectionEnd): void => {
        if (ended) return;
        ended = true;
        signal.removeEventListener('abort', onStop);
        if (this.#client === client) this.#client = undefined;
        this.#isLeaving = false;
        client.end(true);
        if (error.code === 'AUTH_FAILED') this.#options.login?.refused();
        if (wasUp) this.#failures = 0;
        if (!signal.aborted) {
          if (wasUp) events.down(error);
          else events.refused(error);
        }
        resolve(how);
      };
      const onStop = (): void => {
        this.#client = undefined;
        const stopped = new LatticeError('UNREACHABLE', 'stopped.');
        // If stopped while switching brokers, the link cannot publish `offline`; drop the socket so that the broker sends the
        // last will.
        if (this.#isLeaving) client.stream.destroy();
        if (wasUp && !this.#isLeaving) this.#disconnect(client, OFFLINE_TIMEOUT_MS, () => end(stopped, 'failed'));
        else end(stopped, 'failed');
      };
      signal.addEventListener('abort', onStop, { once: true });
      client.on('error', (error) => {
        const reason = connectError(error, broker, { cert: tls?.cert, nowMs: clock.wallMs() });
        end(reason, isTurnedAway(error) ? 'turnedAway' : 'failed');
      });
      client.on('close', () => {
        if (this.#isLeaving)
          end(new LatticeError('CLIENT_MOVED', `Switched from ${broker} to another broker.`), 'left');
        else end(new LatticeError('UNREACHABLE', `${broker} closed the connection.`), 'failed');
      });
      client.on('connect', () => {
        if (ended) return;
        wasUp = true;
        leaveGate();
        this.#client = client;
        this.#roaming.connected(broker);
        this.#announce(client, broker);
        events.up(broker);
      });
    });
  }

  #leave(): void {
    const client = this.#client;
    if (client === undefined || this.#isLeaving) return;
    this.#isLeaving = true;
    this.#disconnect(client, LEAVE_TIMEOUT_MS, () => {});
  }

  /** Sends DISCONNECT, which suppresses the will. mqtt.js first waits for outstanding messages. */
  #disconnect(client: MqttClient, timeoutMs: number, onEnded: () => void): void {
    const timer = this.#options.clock.setTimer(timeoutMs, () => client.stream.destroy());
    client.on('close', () => timer.cancel());
    client.end(false, onEnded);
  }

  #announce(client: MqttClient, broker: string): void {
    const { meta, site, device, hears = [], events, login } = this.#options;
    const heard = new Map(hears.map((kind) => [meshTopic(site, device, kind), kind]));
    if (this.#options.foreign === undefined) this.publish('meta', JSON.stringify(meta), { qos: 1, retain: true });
    this.publish('availability', this.#payloadOf('online'), { qos: 1, retain: true });
    const own = this.#topicOf('availability');
    const filters = [BROKERS_TOPIC, ...heard.keys(), ...(this.#options.foreign?.filters ?? [])];
    if (login?.username === device) filters.push(KEY_OFFER_TOPIC);
    // After a broker switch, watch the availability topic: the previous broker's last will may overwrite this `online`.
    if (this.#lastBroker !== undefined && this.#lastBroker !== broker && own !== '') filters.push(own);
    client.on('message', (topic, payload, { retain }) => {
      const kind = heard.get(topic);
      // A retained call is of unknown age, and a device that has just started may lack the time to check its deadline.
      if (kind === 'cmd' && retain) return;
      if (kind !== undefined) events.heard?.(kind, payload);
      else if (topic === BROKERS_TOPIC) this.#roaming.takeList(payload);
      else if (topic === KEY_OFFER_TOPIC)
        void login?.take(payload).then((isNew) => isNew && this.#client === client && this.#leave());
      else if (topic === own) this.#reassert(client, payload);
      else events.heardForeign?.(topic, payload);
    });
    client.subscribe(filters, { qos: 0 }, () => {});
    this.#lastBroker = broker;
  }

  #reassert(client: MqttClient, payload: Uint8Array): void {
    if (Buffer.from(payload).toString() !== this.#payloadOf('offline') || this.#reassertTimer !== undefined) return;
    this.#reassertTimer = this.#options.clock.setTimer(REASSERT_DELAY_MS, () => {
      this.#reassertTimer = undefined;
      if (this.#client !== client || this.#stopping.signal.aborted) return;
      this.publish('availability', this.#payloadOf('online'), { qos: 1, retain: true });
    });
  }

  #topicOf(kind: TopicKind): string {
    const { site, device, foreign } = this.#options;
    return foreign && (kind === 'state' || kind === 'availability') ? foreign[kind] : meshTopic(site, device, kind);
  }

  #payloadOf(availability: 'online' | 'offline'): string {
    return this.#options.foreign?.[availability] ?? availability;
  }

  #clientOptions(): IClientOptions {
    const { device } = this.#options;
    const { username, password } = this.#options.login ?? this.#options;
    const topic = this.#topicOf('availability');
    return {
      clientId: device,
      protocolVersion: 4,
      clean: true,
      keepalive: KEEPALIVE_S,
      connectTimeout: CONNECT_TIMEOUT_MS,
      reconnectPeriod: 0,
      resubscribe: false,
      queueQoSZero: false,
      // Disable mqtt.js's packet id cache, which holds 65,536 buffers (10 MB).
      writeCache: false,
      // Disable mqtt.js's debug logger, which costs a kilobyte per client.
      log: () => {},
      ...(username === undefined ? {} : { username }),
      ...(password === undefined ? {} : { password }),
      ...(topic !== '' && { will: { topic, payload: this.#payloadOf('offline'), qos: 1, retain: true } }),
    };
  }
}
