import type { IClientOptions, MqttClient } from 'mqtt';
import { type Clock, delay } from '../core/base/time/index.ts';
import { brokerClient, connectError } from '../core/device/link/index.ts';
import type { DeviceTls } from '../core/device/tls/index.ts';
import { meshFilter } from '../core/protocol/index.ts';

export interface SubscriberOptions {
  site: string;
  /** The topics of the devices that imitate other firmware. */
  topics?: readonly string[];
  brokers: readonly string[];
  /** The MQTT client id, which no other client of the brokers may use. */
  clientId: string;
  username?: string | undefined;
  password?: string | undefined;
  tls?: DeviceTls | undefined;
  clock: Clock;
  onMessage: (topic: string, payload: Uint8Array) => void;
}

const ROOTS_MAX = 20;
const RETRY_MS = 500;
const CONNECT_TIMEOUT_MS = 5_000;
const END_TIMEOUT_MS = 500;

/**
 * Receives all of a site's readings, for comparison with those sent. A persistent session prevents loss during failover, and is
 * deleted at the end.
 */
export class Subscriber {
  readonly #options: SubscriberOptions;
  readonly #stopping = new AbortController();
  /** Resolves once the subscription is granted or refused. */
  readonly #answered = Promise.withResolvers<void>();
  #client: MqttClient | undefined;
  #running: Promise<void> | undefined;
  #attempts = 0;
  #hasSession = false;

  constructor(options: SubscriberOptions) {
    this.#options = options;
  }

  /** Resolves true once subscribed, or false on refusal or timeout. */
  async start(timeoutMs: number): Promise<boolean> {
    this.#running ??= this.#run();
    await Promise.race([this.#answered.promise, delay(this.#options.clock, timeoutMs, this.#stopping.signal)]);
    return this.#hasSession;
  }

  /** Takes at most a second. Idempotent. */
  async stop(): Promise<void> {
    if (this.#stopping.signal.aborted) return this.#running;
    this.#stopping.abort();
    const client = this.#client;
    if (client !== undefined) await this.#end(client);
    await this.#running;
    if (this.#hasSession) await this.#forget();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await this.#connection();
      await delay(clock, RETRY_MS, signal);
    }
  }

  #connection(): Promise<void> {
    const { site, topics = [], onMessage } = this.#options;
    return new Promise((resolve) => {
      const client = this.#connect({ clean: false });
      this.#client = client;
      // A retained message is from an earlier run, or has arrived before.
      client.on('message', (topic, payload, { retain }) => retain || onMessage(topic, payload));
      client.on('error', (error) => {
        // Stops waiting for the subscription after a refused login, which will not succeed on retry.
        if (connectError(error, '').code !== 'UNREACHABLE') this.#answered.resolve();
        client.end(true);
      });
      client.on('close', () => {
        this.#client = undefined;
        resolve();
      });
      client.on('connect', () => {
        client.subscribe([meshFilter({ site, kind: 'state' }), ...filtersFor(topics)], { qos: 1 }, (error, granted) => {
          // A granted QoS of 128 means that the subscription was refused (MQTT 3.1.1, section 3.9.3).
          this.#hasSession ||= !error && granted?.every(({ qos }) => qos <= 2) === true;
          this.#answered.resolve();
        });
      });
    });
  }

  /** Connecting with a clean session deletes the persistent one. */
  async #forget(): Promise<void> {
    const client = this.#connect({ clean: true });
    client.on('error', () => {});
    await new Promise<void>((resolve) => {
      client.on('connect', () => resolve());
      void delay(this.#options.clock, END_TIMEOUT_MS).then(resolve);
    });
    await this.#end(client);
  }

  async #end(client: MqttClient): Promise<void> {
    await Promise.race([client.endAsync(), delay(this.#options.clock, END_TIMEOUT_MS)]);
    client.stream.destroy();
  }

  #connect({ clean }: Pick<IClientOptions, 'clean'>): MqttClient {
    const { brokers, clientId, username, password, tls } = this.#options;
    // Attempts rotate through the brokers; the clean connect that deletes the session goes to the last broker used.
    const broker = brokers[(clean ? Math.max(0, this.#attempts - 1) : this.#attempts++) % brokers.length] as string;
    const options: IClientOptions = {
      clientId,
      protocolVersion: 4,
      reconnectPeriod: 0,
      connectTimeout: CONNECT_TIMEOUT_MS,
      // The write cache would cost 10 MB, and affect every client in the process. See DeviceLink.
      writeCache: false,
      ...(clean === undefined ? {} : { clean }),
      ...(username === undefined ? {} : { username }),
      ...(password === undefined ? {} : { password }),
    };
    return brokerClient(broker, options, { tls });
  }
}

/** A few filters that match all the topics: one for each depth and, if there are few of those, each first level. */
function filtersFor(topics: readonly string[]): string[] {
  const all = topics.map((topic) => topic.split('/'));
  const hasFewRoots = new Set(all.map(([root]) => root)).size <= ROOTS_MAX;
  const groups = Map.groupBy(all, (levels) => `${levels.length}/${hasFewRoots ? levels[0] : ''}`);
  return Array.from(groups.values(), (group) =>
    (group[0] as string[]).map((level, at) => (group.every((levels) => levels[at] === level) ? level : '+')).join('/'),
  );
}
