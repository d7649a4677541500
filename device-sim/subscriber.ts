import type { IClientOptions, MqttClient } from 'mqtt';
import { brokerClient, connectError } from '../core/device/link/index.ts';
import type { DeviceTls } from '../core/device/tls/index.ts';
import { meshFilter } from '../core/protocol/index.ts';
import { type Clock, delay } from '../core/time/index.ts';

export interface SubscriberOptions {
  site: string;
  /** Filters besides that of the site's readings. */
  filters?: readonly string[];
  brokers: readonly string[];
  /** Name of its session; no two may have the same. */
  clientId: string;
  username?: string | undefined;
  password?: string | undefined;
  tls?: DeviceTls | undefined;
  clock: Clock;
  onMessage: (topic: string, payload: Uint8Array) => void;
}

const RETRY_MS = 500;
const CONNECT_TIMEOUT_MS = 5_000;
const END_TIMEOUT_MS = 500;

/**
 * Receives every reading of a site, to compare it with what was sent. Its session is kept by the brokers, so nothing passes by while
 * it goes from one that is lost to another; at the end it is forgotten.
 */
export class Subscriber {
  readonly #options: SubscriberOptions;
  readonly #stopping = new AbortController();
  /** Whether it may hear the readings is known. */
  readonly #answered = Promise.withResolvers<void>();
  #client: MqttClient | undefined;
  #running: Promise<void> | undefined;
  #attempts = 0;
  #hasSession = false;

  constructor(options: SubscriberOptions) {
    this.#options = options;
  }

  /** Resolves when nothing passes by any more: false when that takes more than timeoutMs. */
  async start(timeoutMs: number): Promise<boolean> {
    this.#running ??= this.#run();
    await Promise.race([this.#answered.promise, delay(this.#options.clock, timeoutMs, this.#stopping.signal)]);
    return this.#hasSession;
  }

  /** Takes at most a second. Safe twice. */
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
    const { site, filters = [], onMessage } = this.#options;
    return new Promise((resolve) => {
      const client = this.#connect({ clean: false });
      this.#client = client;
      client.on('message', onMessage);
      client.on('error', (error) => {
        // Who is not let in now will not be in a second.
        if (connectError(error, '').code !== 'UNREACHABLE') this.#answered.resolve();
        client.end(true);
      });
      client.on('close', () => {
        this.#client = undefined;
        resolve();
      });
      client.on('connect', () => {
        client.subscribe([meshFilter({ site, kind: 'state' }), ...filters], { qos: 1 }, (error, granted) => {
          // 128 is a refusal (MQTT 3.1.1, section 3.9.3).
          this.#hasSession ||= !error && granted?.every(({ qos }) => qos <= 2) === true;
          this.#answered.resolve();
        });
      });
    });
  }

  /** A clean session takes the place of the one that was kept. */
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
    // Each attempt goes to the next broker; the session is forgotten where it was last.
    const broker = brokers[(clean ? Math.max(0, this.#attempts - 1) : this.#attempts++) % brokers.length] as string;
    const options: IClientOptions = {
      clientId,
      protocolVersion: 4,
      reconnectPeriod: 0,
      connectTimeout: CONNECT_TIMEOUT_MS,
      // See DeviceLink: 10 MB, and for all clients of the process.
      writeCache: false,
      ...(clean === undefined ? {} : { clean }),
      ...(username === undefined ? {} : { username }),
      ...(password === undefined ? {} : { password }),
    };
    return brokerClient(broker, options, { tls });
  }
}
