import type { MqttClient } from 'mqtt';
import { messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { BrokerConnector, coarseKeepalive, readPublishes } from '../../../core/net/mqtt/index.ts';
import type { TlsConfig } from '../../../core/net/tls/index.ts';
import { meshFilter, type TopicKind } from '../../../core/protocol/index.ts';

/** Subscribed at QoS 0: the next message replaces a lost one, and history is in the store. */
const KINDS: readonly TopicKind[] = ['health', 'deadletter'];
/** These topics carry every reading, so the console subscribes to them only while it is in use. */
const READING_KINDS: readonly TopicKind[] = ['state', 'decoded'];
const RECONNECT_MS = 2_000;
const KEEPALIVE_S = 15;
const SUBSCRIBE_RETRY_MS = 5_000;

interface BrokerFeedEvents {
  connection(id: string, up: boolean): void;
  /** The broker that holds the subscription, or null. */
  listeningTo(id: string | null): void;
  message(topic: string, payload: Uint8Array): void;
  fault(id: string, reason: string): void;
}

export interface BrokerFeedOptions {
  site: string;
  brokers: readonly { id: string; host: string; port: number }[];
  tls?: TlsConfig | undefined;
  password: string;
  clock: Clock;
  events: BrokerFeedEvents;
}

interface Line {
  id: string;
  client: MqttClient;
  up: boolean | undefined;
}

/** Connects to every broker to track which are up, but subscribes on only one, failing over to the next. */
export class BrokerFeed {
  readonly #options: BrokerFeedOptions;
  #lines: Line[] = [];
  #active: Line | undefined;
  #stopped = false;
  #wantsReadings = false;

  constructor(options: BrokerFeedOptions) {
    this.#options = options;
  }

  start(): void {
    for (const { id, host, port } of this.#options.brokers) {
      const client = new BrokerConnector(this.#options).connect(
        { host, port },
        {
          protocolVersion: 4,
          username: 'console',
          password: this.#options.password,
          clean: true,
          // The console connects to every broker but subscribes on only one, so a client that reconnects must not resubscribe by itself.
          resubscribe: false,
          reconnectPeriod: RECONNECT_MS,
          keepalive: KEEPALIVE_S,
          timerVariant: coarseKeepalive,
          manualConnect: true,
        },
      );
      const line: Line = { id, client, up: undefined };
      readPublishes(client, {
        take: (topic, payload, isRetained) => {
          // Ignores retained readings, which may be of any age; the last reading and its time are fetched from the gateways
          // instead.
          if (isRetained && topic.endsWith('/state')) return undefined;
          if (line === this.#active) this.#options.events.message(topic, payload);
          return undefined;
        },
        onFault: (error) => this.#options.events.fault(id, messageOf(error)),
        inFlightMax: Number.POSITIVE_INFINITY,
      });
      client.on('connect', () => this.#came(line));
      client.on('close', () => this.#went(line));
      client.on('error', (error) => this.#options.events.fault(id, messageOf(error)));
      client.connect();
      this.#lines.push(line);
    }
  }

  /** Resolves once the broker has responded, or at once without a connection. */
  async followReadings(isWanted: boolean): Promise<void> {
    this.#wantsReadings = isWanted;
    const client = this.#active?.client;
    const filters = this.#filters(READING_KINDS);
    // Errors are ignored: a failed connection is replaced, and the next one subscribes according to #wantsReadings.
    await (isWanted ? client?.subscribeAsync(filters, { qos: 0 }) : client?.unsubscribeAsync(filters))?.catch(() => {});
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    const lines = this.#lines;
    this.#lines = [];
    this.#active = undefined;
    await Promise.all(lines.map(({ client }) => client.endAsync(true)));
  }

  #filters(kinds: readonly TopicKind[]): string[] {
    return kinds.map((kind) => meshFilter({ site: this.#options.site, kind }));
  }

  #came(line: Line): void {
    line.up = true;
    this.#options.events.connection(line.id, true);
    if (this.#active === undefined) this.#listenTo(line);
  }

  #went(line: Line): void {
    if (this.#stopped || line.up === false) return;
    line.up = false;
    this.#options.events.connection(line.id, false);
    if (line !== this.#active) return;
    this.#active = undefined;
    this.#options.events.listeningTo(null);
    this.#listenToNext(line);
  }

  #listenTo(line: Line): void {
    this.#active = line;
    const filters = this.#filters(this.#wantsReadings ? [...KINDS, ...READING_KINDS] : KINDS);
    line.client.subscribe(filters, { qos: 0 }, (error, granted) => {
      if (this.#stopped || this.#active !== line) return;
      const refused = granted?.find(({ qos }) => qos === 128);
      if (error === null && refused === undefined) {
        this.#options.events.listeningTo(line.id);
        return;
      }
      this.#options.events.fault(
        line.id,
        error === null ? `the subscription to ${refused?.topic} was refused` : messageOf(error),
      );
      this.#active = undefined;
      this.#options.events.listeningTo(null);
      this.#options.clock.setTimer(SUBSCRIBE_RETRY_MS, () => this.#listenToNext(line));
    });
  }

  /** Round robin, so that a broker that refuses the subscription cannot block the others. */
  #listenToNext(after: Line): void {
    if (this.#stopped || this.#active !== undefined) return;
    const start = this.#lines.indexOf(after) + 1;
    const inTurn = [...this.#lines.slice(start), ...this.#lines.slice(0, start)];
    const next = inTurn.find(({ up }) => up === true);
    if (next !== undefined) this.#listenTo(next);
  }
}
