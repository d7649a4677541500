import type { MqttClient } from 'mqtt';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import type { BrokerConnector, FailoverConnection } from '../../../core/net/mqtt/index.ts';
import { meshTopic, type TopicKind } from '../../../core/protocol/index.ts';

/**
 * Limit on unacknowledged messages; further ones are published with QoS 0. A broker with a failing disk stops acknowledging, but still
 * delivers QoS 0 messages to alerts and automations.
 */
const IN_FLIGHT_MAX = 16;
const RETRY_MS = 1_000;
const KEEPALIVE_S = 5;
const CLOSE_TIMEOUT_MS = 1_000;

export interface LinkOptions {
  site: string;
  connector: BrokerConnector;
  clock: Clock;
  username: string;
  password: string;
  onUp(): void;
  onDown(): void;
  /** Gets the device's commands and availability, but no retained ones. */
  onMessage(kind: 'cmd' | 'availability', payload: Buffer): void;
}

/**
 * A polled device's connection to a broker, under the device's own account, so that its ACL, revocation and will apply. The session
 * is clean and nothing is resent: a reading is dated when the broker receives it, and a command must not wait for a reconnect.
 */
export class BrokerLink {
  /** Why the last connection failed or ended. */
  fault: string | undefined;
  /** Publishes that await their acknowledgement. */
  #inFlight = 0;
  readonly #options: LinkOptions;
  #client: MqttClient | undefined;
  #connection: FailoverConnection | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** Whether the broker has stopped reading. */
  get isBlocked(): boolean {
    return this.#client?.stream.writableNeedDrain === true;
  }

  connect(): void {
    const { clock, username, password } = this.#options;
    const will = { topic: this.#topic('availability'), payload: Buffer.from('offline'), qos: 1, retain: true } as const;
    this.#connection = this.#options.connector.keepConnected({
      clock,
      retryMs: RETRY_MS,
      prefersFirst: true,
      login: () => ({ username, password, clientId: '', keepalive: KEEPALIVE_S, connectTimeout: 3_000, will }),
      onClient: (client) => this.#use(client),
    });
  }

  #use(client: MqttClient): void {
    const { onUp, onDown, onMessage } = this.#options;
    let fault = 'the connection was closed';
    [this.#client, this.#inFlight] = [client, 0];
    client.once('connect', () => {
      if (this.#client !== client) return;
      this.fault = undefined;
      client.subscribe([this.#topic('cmd'), this.#topic('availability')], () => {});
      onUp();
    });
    client.on('message', (topic, payload, { retain }) => {
      if (!retain && this.#client === client) onMessage(topic.endsWith('/cmd') ? 'cmd' : 'availability', payload);
    });
    client.on('error', ({ message }) => (fault = message));
    client.once('close', () => {
      client.end(true);
      if (this.#client !== client) return;
      [this.#client, this.fault] = [undefined, fault];
      onDown();
    });
  }

  /** Does nothing while disconnected. */
  publish(kind: TopicKind, payload: string | Uint8Array, retain = false): void {
    const client = this.#client;
    if (!client?.connected) return;
    const qos = this.#inFlight++ < IN_FLIGHT_MAX ? 1 : 0;
    client.publish(this.#topic(kind), Buffer.from(payload), { qos, retain }, () => {
      if (this.#client === client) this.#inFlight--;
    });
  }

  /** Unless `isQuiet`, the broker publishes the will, which marks the device offline. */
  async close(isQuiet: boolean): Promise<void> {
    const client = this.#client;
    this.#client = undefined;
    this.#connection?.release();
    if (isQuiet && client?.connected)
      await waitAtMost(this.#options.clock, CLOSE_TIMEOUT_MS, client.endAsync()).catch(() => {});
    client?.stream.destroy();
  }

  #topic(kind: TopicKind): string {
    return meshTopic(this.#options.site, this.#options.username, kind);
  }
}
