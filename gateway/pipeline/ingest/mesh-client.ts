import type { IClientOptions, MqttClient } from 'mqtt';
import type { Logger } from 'pino';
import { asBuffer } from '../../../core/base/bytes/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { type ConnectionEnd, connectError, isTurnedAway, Roaming } from '../../../core/device/link/index.ts';
import { type BrokerConnector, type LocalFeed, localFeedOf, readPublishes } from '../../../core/net/mqtt/index.ts';
import { BROKERS_TOPIC } from '../../../core/protocol/index.ts';
import { Subscriptions } from './subscriptions.ts';

/** Limit on messages that are waiting for a disk sync. */
const IN_FLIGHT_MAX = 2_000;
/** Limit on unacknowledged publishes (discovery, dead letters); further ones are refused. */
const UNACKNOWLEDGED_MAX = 1_000;
const KEEPALIVE_S = 15;
const CONNECT_TIMEOUT_MS = 10_000;
/** The wait before failing over to another broker. It outlasts a broker restart, since unread messages are at the lost broker. */
const FAILOVER_DELAY_MS = 5_000;
/** How long to wait for pending PUBACKs before switching brokers. */
const LEAVE_TIMEOUT_MS = 2_000;
const END_TIMEOUT_MS = 1_000;

export interface MeshClientOptions {
  clock: Clock;
  random: Random;
  log: Logger;
  /** The connector's brokers are the seeds, from which the others are discovered. */
  connector: BrokerConnector;
  gatewayId: string;
  password: string;
  /** The initial shards; see `setShards`. */
  shards: readonly number[];
  /** Called once the broker's persistent session covers exactly these shards. */
  onSubscribed?: (shards: readonly number[]) => void;
  onClosed?: () => void;
  filters: readonly string[];
  /** Resolves when the message may be acknowledged; undefined means at once. Rejects if the disk write fails. */
  take: (topic: string, payload: Uint8Array) => Promise<void> | undefined;
}

/**
 * A gateway's persistent MQTT session for its shards. After a disconnect it waits briefly for the same broker, which holds its
 * unread messages, and then fails over. It switches at once if the broker drains or refuses it, and returns to its preferred
 * broker once that is healthy.
 */
export class MeshClient {
  readonly #options: MeshClientOptions;
  readonly #roaming: Roaming;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;
  #client: MqttClient | undefined;
  /**
   * A reject callback for each unacknowledged publish. Racing against one shared promise would leak memory for the connection's
   * lifetime.
   */
  readonly #unacknowledged = new Set<(error: LatticeError) => void>();
  readonly #subscriptions: Subscriptions;
  #isLeaving = false;
  #hasFault = false;
  #markSubscribed: () => void = () => {};
  /** Resolves once the broker's session has every filter, so that no message can be missed. */
  readonly subscribed = new Promise<void>((resolve) => {
    this.#markSubscribed = resolve;
  });

  constructor(options: MeshClientOptions) {
    this.#options = options;
    this.#subscriptions = new Subscriptions({
      shards: options.shards,
      filters: [...options.filters, BROKERS_TOPIC],
      onSubscribed: (shards) => {
        this.#markSubscribed();
        options.onSubscribed?.(shards);
      },
    });
    this.#roaming = new Roaming({
      ...options,
      brokers: options.connector.urls,
      ownBroker: 0,
      failoverDelayMs: FAILOVER_DELAY_MS,
      onLeave: () => this.#leave(),
    });
  }

  /** Connected and subscribed. */
  get isUp(): boolean {
    return this.#subscriptions.isUp && !this.#stopping.signal.aborted;
  }

  /** Defined while connected to a broker in this process. */
  get localFeed(): LocalFeed | undefined {
    return this.#client && localFeedOf(this.#client);
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /**
   * Subscribes to the new shards before unsubscribing from old ones, then calls `onSubscribed`. Shards in `again` are
   * resubscribed to get their retained messages.
   */
  setShards(shards: readonly number[], again: readonly number[] = []): void {
    this.#subscriptions.set(shards, again);
  }

  /** Resolves when the broker has the message. Rejects at once if the broker is unreachable or too slow. */
  async publish(topic: string, payload: string | Uint8Array, options: { qos: 0 | 1; retain: boolean }): Promise<void> {
    const client = this.#client;
    if (client === undefined || !client.connected || this.#isLeaving)
      throw new LatticeError('UNREACHABLE', 'The broker is unreachable.');
    // A broker with a failing disk stops acknowledging, so QoS 1 publishes fill the limit. QoS 0 has twice the limit, so that feed
    // requests, which use QoS 0, can still be sent.
    if (this.#unacknowledged.size >= UNACKNOWLEDGED_MAX * (options.qos === 0 ? 2 : 1))
      throw new LatticeError('UNREACHABLE', 'The broker is too slow.');
    const body = typeof payload === 'string' ? payload : asBuffer(payload);
    // MQTT.js never settles publishes that are in flight when the connection breaks.
    const lost = Promise.withResolvers<never>();
    this.#unacknowledged.add(lost.reject);
    try {
      await Promise.race([client.publishAsync(topic, body, options), lost.promise]);
    } finally {
      this.#unacknowledged.delete(lost.reject);
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#roaming.stop();
    const client = this.#client;
    if (client !== undefined) {
      await Promise.race([client.endAsync(), delay(this.#options.clock, END_TIMEOUT_MS)]);
      client.stream.destroy();
    }
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await this.#roaming.wait(signal);
      if (!signal.aborted) this.#roaming.ended(await this.#connection(this.#roaming.next()));
    }
  }

  /** Resolves when the connection ends. */
  #connection(broker: string): Promise<ConnectionEnd> {
    const log = this.#options.log.child({ broker });
    return new Promise((resolve) => {
      const client = this.#options.connector.connect(broker, this.#clientOptions());
      this.#client = client;
      this.#hasFault = false;
      let end: ConnectionEnd = 'failed';
      readPublishes(client, {
        take: (topic, payload) => this.#take(topic, payload),
        onFault: (error) => this.#noteFault(error, log),
        inFlightMax: IN_FLIGHT_MAX,
      });
      client.on('connect', () => {
        this.#roaming.connected(broker);
        this.#subscriptions.begin(client, log);
      });
      client.on('error', (error) => {
        log.warn({ reason: connectError(error, broker).message }, 'no connection to the broker');
        if (isTurnedAway(error)) end = 'turnedAway';
        client.end(true);
      });
      client.on('close', () => {
        if (this.#client !== client) return;
        if (this.#isLeaving) log.info({ code: 'CLIENT_MOVED' }, 'switching to another broker');
        else if (this.isUp) log.warn('broker connection closed');
        if (this.#isLeaving) end = 'left';
        this.#client = undefined;
        this.#subscriptions.end();
        this.#isLeaving = false;
        const lost = new LatticeError('UNREACHABLE', 'The broker connection closed.');
        for (const reject of this.#unacknowledged) reject(lost);
        this.#options.onClosed?.();
        resolve(end);
      });
      client.connect();
    });
  }

  /** Disconnects from the broker. Unacknowledged messages stay in the session, and are redelivered on the next connection. */
  #leave(): void {
    const client = this.#client;
    if (client === undefined || this.#isLeaving) return;
    this.#isLeaving = true;
    const timer = this.#options.clock.setTimer(LEAVE_TIMEOUT_MS, () => client.stream.destroy());
    client.on('close', () => timer.cancel());
    client.end();
  }

  #take(topic: string, payload: Uint8Array): Promise<void> | undefined {
    if (topic !== BROKERS_TOPIC) return this.#options.take(topic, payload);
    this.#roaming.takeList(payload);
    return undefined;
  }

  #clientOptions(): IClientOptions {
    const { gatewayId, password } = this.#options;
    return {
      clientId: gatewayId,
      username: gatewayId,
      password,
      clean: false,
      protocolVersion: 4,
      keepalive: KEEPALIVE_S,
      connectTimeout: CONNECT_TIMEOUT_MS,
      manualConnect: true,
      // Does not queue QoS 0 messages during an outage: they would be stale, and they are never readings.
      queueQoSZero: false,
      resubscribe: false,
      // MQTT.js's debug logging costs 1% of a busy gateway's CPU even when it is disabled.
      log: () => {},
    };
  }

  /** Logs once per connection, since all in-flight messages fail together. */
  #noteFault(error: unknown, log: Logger): void {
    if (this.#hasFault) return;
    this.#hasFault = true;
    log.error(
      { code: codeOf(error), reason: messageOf(error) },
      'failed to buffer messages; the broker will redeliver them',
    );
  }
}
