import type { IClientOptions, MqttClient } from 'mqtt';
import type { Logger } from 'pino';
import { type ConnectionEnd, connectError, isTurnedAway, Roaming } from '../../../core/device/link/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { connectBroker, type LocalFeed, localFeedOf, readPublishes } from '../../../core/net/mqtt/index.ts';
import { BROKERS_TOPIC } from '../../../core/protocol/index.ts';
import type { Random } from '../../../core/random/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import { brokerUrlFor, type TlsConfig } from '../../../core/tls/index.ts';
import { Subscriptions } from './subscriptions.ts';

/** Messages that may wait for their sync at once. */
const IN_FLIGHT_MAX = 2_000;
/** Own messages (discovery, dead letters) that may wait for their acknowledgement; beyond it publishing is refused. */
const UNACKNOWLEDGED_MAX = 1_000;
const KEEPALIVE_S = 15;
const CONNECT_TIMEOUT_MS = 10_000;
/** Its unread messages wait at the broker that was lost, and one that is started again is back sooner than this. */
const FAILOVER_DELAY_MS = 5_000;
/** How long the acknowledgements of own messages are awaited before it leaves its broker. */
const LEAVE_TIMEOUT_MS = 2_000;
/** How long `stop` waits for a clean disconnect. */
const END_TIMEOUT_MS = 1_000;

export interface MeshClientOptions {
  clock: Clock;
  random: Random;
  log: Logger;
  /** Brokers to begin with, its own first; they tell of others. */
  brokers: readonly string[];
  /** The gateway's id: user name, and name of the session that the broker keeps. */
  tls?: TlsConfig | undefined;
  gatewayId: string;
  password: string;
  /** Those to begin with; see `setShards`. */
  shards: readonly number[];
  /** Told when the broker keeps a session over exactly these shards: from then on no reading of theirs passes by. */
  onSubscribed?: (shards: readonly number[]) => void;
  onClosed?: () => void;
  /** Filters beside those of the shards. */
  filters: readonly string[];
  /** Resolves when the message may be acknowledged (undefined: at once); rejects when the disk does not take it. */
  take: (topic: string, payload: Uint8Array) => Promise<void> | undefined;
}

/**
 * A gateway's connection to its broker: a kept session over the shards whose readings it is to get.
 *
 * It stays with its own broker while that one is well. When the connection breaks it waits for it a little, since its unread
 * messages are there, and then goes to another; when the broker drains or turns it away it goes at once. When its own broker
 * is well again it goes back.
 */
export class MeshClient {
  readonly #options: MeshClientOptions;
  readonly #roaming: Roaming;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;
  #client: MqttClient | undefined;
  /**
   * Own messages that wait for their acknowledgement: how to tell each that its connection has ended. One promise for all of them would keep a
   * record of every message for as long as the connection lasts.
   */
  readonly #unacknowledged = new Set<(error: LatticeError) => void>();
  readonly #subscriptions: Subscriptions;
  #isLeaving = false;
  #hasFault = false;
  #markSubscribed: () => void = () => {};
  /** Resolves once the broker keeps a session with every filter, so that from then on no reading passes by. */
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
      ownBroker: 0,
      failoverDelayMs: FAILOVER_DELAY_MS,
      onLeave: () => this.#leave(),
    });
  }

  /** Whether readings come in: connected, and subscribed. */
  get isUp(): boolean {
    return this.#subscriptions.isUp && !this.#stopping.signal.aborted;
  }

  /** Present while it is connected to a broker in this process. */
  get localFeed(): LocalFeed | undefined {
    return this.#client && localFeedOf(this.#client);
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /**
   * From now on these shards: subscribed to before others are given up. `onSubscribed` tells when it is done. Those of `again` are
   * subscribed to once more, which brings what is retained.
   */
  setShards(shards: readonly number[], again: readonly number[] = []): void {
    this.#subscriptions.set(shards, again);
  }

  /** Resolves when the broker has the message. Rejects at once when it is away or does not keep up. */
  async publish(topic: string, payload: string | Uint8Array, options: { qos: 0 | 1; retain: boolean }): Promise<void> {
    const client = this.#client;
    if (client === undefined || !client.connected || this.#isLeaving)
      throw new LatticeError('UNREACHABLE', 'The broker is unreachable.');
    if (this.#unacknowledged.size >= UNACKNOWLEDGED_MAX)
      throw new LatticeError('UNREACHABLE', 'The broker is too slow.');
    // MQTT.js does not call back for what a connection that breaks had under way.
    const lost = Promise.withResolvers<never>();
    this.#unacknowledged.add(lost.reject);
    try {
      await Promise.race([client.publishAsync(topic, asPayload(payload), options), lost.promise]);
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

  /** One connection from its attempt to its end. */
  #connection(broker: string): Promise<ConnectionEnd> {
    const log = this.#options.log.child({ broker });
    return new Promise((resolve) => {
      const client = connectBroker(brokerUrlFor(this.#options.tls, broker), {
        ...this.#clientOptions(),
        manualConnect: true,
      });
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

  /** Messages that are not acknowledged yet stay in the session, and come again over the next connection. */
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
      reconnectPeriod: 0,
      // What was published while the connection was down is old news by then, and readings never go this way.
      queueQoSZero: false,
      resubscribe: false,
      // Its own words for debugging cost a busy gateway a hundredth of its time, also when nobody reads them.
      log: () => {},
    };
  }

  /** Once for each connection: what the broker had in flight fails together. */
  #noteFault(error: unknown, log: Logger): void {
    if (this.#hasFault) return;
    this.#hasFault = true;
    log.error(
      { code: codeOf(error), reason: messageOf(error) },
      'failed to buffer messages; the broker will redeliver them',
    );
  }
}

function asPayload(payload: string | Uint8Array): string | Buffer {
  if (typeof payload === 'string') return payload;
  return Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
}
