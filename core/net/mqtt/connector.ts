import type { IClientOptions, MqttClient } from 'mqtt';
import type { Clock, Timer } from '../../base/time/index.ts';
import { hostPort } from '../hosts.ts';
import { type BrokerTlsPolicy, brokerUrlFor } from '../tls-urls.ts';
import { connectBroker } from './in-process.ts';

const CONNECT_TIMEOUT_MS = 5_000;

/** A URL, or the address of a plaintext listener. */
type BrokerAddress = string | { host: string; port: number };

export interface BrokerConnectorOptions {
  /** The preferred one first. Read again for each connection attempt. */
  readonly brokers: readonly BrokerAddress[];
  readonly tls?: BrokerTlsPolicy | undefined;
}

interface Failover {
  clock: Clock;
  retryMs: number;
  /** After losing an established connection, try the preferred broker first, instead of the next one. */
  prefersFirst?: boolean;
  /** The credentials and other options of each attempt. */
  login(): IClientOptions;
  /** Called with each connection attempt's new client, before that client has connected. */
  onClient(client: MqttClient): void;
}

export interface FailoverConnection {
  /** Disconnects, and connects to the same broker again after `delayMs`. */
  pause(delayMs: number): void;
  /** Stops reconnecting. Returns the last client, which the caller must close. */
  release(): MqttClient | undefined;
}

/** Connects Lattice's own clients to a site's brokers, with TLS where configured. A broker in this process is reached without a socket. */
export class BrokerConnector {
  readonly #options: BrokerConnectorOptions;

  constructor(options: BrokerConnectorOptions) {
    this.#options = options;
  }

  get urls(): string[] {
    return this.#options.brokers.map(urlOf);
  }

  /** Returns a client that reconnects only if `login` sets `reconnectPeriod`. A no-op listener keeps its 'error' events from throwing. */
  connect(broker: BrokerAddress, login: IClientOptions): MqttClient {
    const options = { connectTimeout: CONNECT_TIMEOUT_MS, reconnectPeriod: 0, ...login };
    return connectBroker(brokerUrlFor(this.#options.tls, urlOf(broker)), options).on('error', () => {});
  }

  /** Resolves with a client for each broker that accepts the login. If none does, rejects with the first broker's error. */
  async connectAll(login: IClientOptions): Promise<MqttClient[]> {
    const attempts = this.urls.map(async (url) => accepted(this.connect(url, login)));
    const results = await Promise.allSettled(attempts);
    const clients = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    if (clients.length === 0) await attempts[0];
    return clients;
  }

  /**
   * Keeps one connection open, trying the brokers in turn. Each attempt creates a new client, so messages that the previous client had
   * queued or in flight are not resent.
   */
  keepConnected({ clock, retryMs, prefersFirst, login, onClient }: Failover): FailoverConnection {
    let current: MqttClient | undefined;
    let retry: Timer | undefined;
    let index = 0;
    const release = (): MqttClient | undefined => {
      const client = current;
      current = undefined;
      retry?.cancel();
      return client;
    };
    const pause = (delayMs: number): void => {
      release()?.end(true);
      retry = clock.setTimer(delayMs, connect);
    };
    const connect = (): void => {
      const { urls } = this;
      if (urls.length === 0) return;
      const client = this.connect(urls[index % urls.length] as string, login());
      current = client;
      let next = index + 1;
      if (prefersFirst) client.once('connect', () => (next = 0));
      client.on('error', () => client.stream.destroy());
      client.once('close', () => {
        if (current !== client) return;
        index = next;
        pause(retryMs);
      });
      onClient(client);
    };
    connect();
    return { pause, release };
  }
}

function urlOf(broker: BrokerAddress): string {
  return typeof broker === 'string' ? broker : `mqtt://${hostPort(broker.host, broker.port)}`;
}

/** Resolves on a successful CONNACK. Otherwise closes the client and rejects. */
async function accepted(client: MqttClient): Promise<MqttClient> {
  try {
    return await new Promise((resolve, reject) => {
      client.once('connect', () => resolve(client)).once('error', reject);
      client.once('close', () => reject(new Error("Couldn't connect to server")));
    });
  } catch (error) {
    client.end(true);
    throw error;
  }
}
