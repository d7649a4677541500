import { connectAsync, type MqttClient } from 'mqtt';
import { isProbe, MEASUREMENTS, meshTopic } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from './eventually.ts';

const TIMESTAMP_ERROR_MS_MAX = 1_000;

export interface Publication {
  /** The metric that identifies the reading in the store. */
  v: number;
  broker: number;
  sentMs: number;
  /** When the PUBACK arrived; at QoS 0, the response to the next packet. */
  acknowledgedMs?: number;
}

export interface Discrepancies {
  /** Acknowledged, and not in the store. */
  missing: Publication[];
  twice: Publication[];
  /** Timestamped over a second before it was sent, or over a second after it was acknowledged. */
  mistimed: Publication[];
}

export interface DeviceOptions {
  devices?: number;
  qos?: 0 | 1;
  retain?: boolean;
  /** Adds ts, boot and seq, retries until acknowledged, and sends every tenth reading twice. Otherwise each is sent once. */
  isNumbered?: boolean;
  /** Backdates numbered readings by this much. */
  ageMs?: number;
  /** The first `v`. Lower values in the store, from an earlier run, are ignored. */
  firstValue?: number;
}

/** Third-party devices that remember every reading, so that the store can be checked without trusting Lattice's counters. */
export class CountingDevices {
  readonly sent: Publication[] = [];
  readonly prefix: string;
  readonly #mesh: { readonly endpoints: Endpoints };
  readonly #options: Required<DeviceOptions>;
  readonly #clients = new Map<number, Promise<MqttClient>>();

  constructor(mesh: { readonly endpoints: Endpoints }, prefix: string, options: DeviceOptions = {}) {
    this.#mesh = mesh;
    this.prefix = prefix;
    this.#options = { devices: 20, qos: 1, retain: false, isNumbered: false, ageMs: 0, firstValue: 0, ...options };
  }

  /** Publishes readings at once, from each device in turn. Rejects if the connection fails. */
  async publish(count: number, broker = 0): Promise<void> {
    const client = await this.#connect(broker);
    await Promise.all(Array.from({ length: count }, () => this.#publishOne(client, broker)));
  }

  /** Publishes to every broker that is up, until the returned function is called. */
  flow(intervalMs: number, count = 1): () => Promise<void> {
    const pending = new Set<Promise<unknown>>();
    const timer = setInterval(() => {
      for (const broker of this.#mesh.endpoints.brokers.keys()) {
        // A failure shows in `sent` as a missing acknowledgement.
        const done: Promise<unknown> = this.publish(count, broker)
          .catch(() => {})
          .then(() => pending.delete(done));
        pending.add(done);
      }
    }, intervalMs).unref();
    return async () => {
      clearInterval(timer);
      await Promise.all(pending);
    };
  }

  async compare(): Promise<Discrepancies & { stored: number }> {
    const from = isProbe(this.prefix) ? MEASUREMENTS.probe : MEASUREMENTS.reading;
    const query = `SELECT "v" FROM "${from}" WHERE "device" =~ /^${this.prefix}-/ AND "v" >= ${this.#options.firstValue}`;
    const rows = (await queryStore(this.#mesh.endpoints, query)).flatMap(({ values }) => values);
    const points = Map.groupBy(rows, ([, v]) => Number(v));
    const isMistimed = ({ v, sentMs, acknowledgedMs = Number.POSITIVE_INFINITY }: Publication): boolean =>
      (points.get(v) ?? []).some(
        ([time]) => Math.max(sentMs - Number(time), Number(time) - acknowledgedMs) > TIMESTAMP_ERROR_MS_MAX,
      );
    return {
      stored: rows.length,
      missing: this.sent.filter(({ v, acknowledgedMs }) => acknowledgedMs !== undefined && !points.has(v)),
      twice: this.sent.filter(({ v }) => (points.get(v)?.length ?? 0) > 1),
      mistimed: this.sent.filter(isMistimed),
    };
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#clients.values()].map(async (client) => (await client).end(true)));
  }

  async #publishOne(client: MqttClient, broker: number): Promise<void> {
    const { devices, qos, retain, isNumbered } = this.#options;
    const v = this.#options.firstValue + this.sent.length;
    const publication: Publication = { v, broker, sentMs: Date.now() - this.#options.ageMs };
    this.sent.push(publication);
    const topic = meshTopic(this.#mesh.endpoints.site, `${this.prefix}-${v % devices}`, 'state');
    const header = isNumbered ? { ts: publication.sentMs, boot: 'a', seq: Math.floor(v / devices) + 1 } : {};
    const send = (via: MqttClient): Promise<unknown> =>
      via.publishAsync(topic, JSON.stringify({ ...header, v }), { qos, retain });
    const retry = (): Promise<unknown> => eventually(async () => send(await this.#connect(broker)), 120_000, 250);
    await (isNumbered ? retry() : send(client));
    if (qos === 0) await client.unsubscribeAsync(topic);
    publication.acknowledgedMs = Date.now();
    if (isNumbered && v % 10 === 0) await retry();
  }

  /** Returns the shared connection to a broker. Once it has closed, the next call opens a new one. */
  #connect(broker: number): Promise<MqttClient> {
    const known = this.#clients.get(broker);
    if (known !== undefined) return known;
    const connecting = connectOnce(this.#mesh.endpoints.brokers[broker]!, this.#mesh.endpoints);
    this.#clients.set(broker, connecting);
    const forget = (): boolean => this.#clients.delete(broker);
    connecting.then((client) => client.once('close', forget), forget);
    return connecting;
  }
}

/** Opens a connection that neither reconnects nor retransmits. When it closes, the publishes that await a PUBACK reject. */
export async function connectOnce(
  { host = '127.0.0.1', port }: { host?: string; port: number },
  { username, password }: { username: string; password: string },
): Promise<MqttClient> {
  const client = await connectAsync(`mqtt://${host}:${port}`, { username, password, reconnectPeriod: 0 }, false);
  client.on('error', () => {});
  return client.once('close', () => {
    for (const id of Object.keys(client.outgoing)) client.removeOutgoingMessage(Number(id));
    client.end(true);
  });
}
