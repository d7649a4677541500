import {
  decodeFeedResponse,
  FEED_REQUEST_TOPIC,
  FEED_RESPONSE_TOPIC,
  type FeedMessage,
  type FeedRequest,
  type FeedResponse,
} from '../../../core/protocol/index.ts';
import { connect, credentials, type TestClient } from '../support/harness.ts';

type WithoutId<T> = T extends unknown ? Omit<T, 'id'> : never;
type ResponseOf<T> = Extract<FeedResponse, { type: T }>;

export interface Drained {
  messages: FeedMessage[];
  payloads: string[];
  lost: number;
  filtered: number;
}

export const stateTopic = (device: string | number): string => `mesh/v1/home/d${device}/state`;

/** A minimal gateway: the feed protocol over MQTT.js. */
export class Consumer {
  readonly client: TestClient;
  readonly #pending = new Map<number, (response: FeedResponse) => void>();

  private constructor(client: TestClient) {
    this.client = client;
    client.mqtt.on('message', (topic, payload) => {
      if (topic !== FEED_RESPONSE_TOPIC) return;
      const response = decodeFeedResponse(payload);
      this.#pending.get(response.id)?.(response);
    });
  }

  static async at(port: number): Promise<Consumer> {
    return new Consumer(await connect(port, { ...credentials('gateway', 'g1'), clientId: 'g1', clean: false }));
  }

  send(request: WithoutId<FeedRequest>): Promise<FeedResponse> {
    const id = this.#pending.size;
    this.client.mqtt.publish(FEED_REQUEST_TOPIC, JSON.stringify({ ...request, id }));
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  async ask<T extends FeedResponse['type']>(expected: T, request: WithoutId<FeedRequest>): Promise<ResponseOf<T>> {
    const response = await this.send(request);
    if (response.type !== expected) throw new Error(`expected ${expected}: ${JSON.stringify(response)}`);
    return response as ResponseOf<T>;
  }

  state(origin = 'b1'): Promise<ResponseOf<'state'>> {
    return this.ask('state', { type: 'state', origin });
  }

  /** Reads from the committed cursors to the end, without committing. */
  async drain(origin = 'b1'): Promise<Drained> {
    const { epoch, shards } = await this.state(origin);
    const offsets = shards.map(({ offset }) => offset);
    const drained: Drained = { messages: [], payloads: [], lost: 0, filtered: 0 };
    for (let hasMore = true; hasMore;) {
      const batch = await this.ask('batch', { type: 'fetch', origin, epoch, from: [...offsets.entries()], waitMs: 0 });
      drained.messages.push(...batch.messages);
      for (const { shard, next, lost, filtered } of batch.advances) {
        offsets[shard] = next;
        drained.lost += lost;
        drained.filtered += filtered;
      }
      hasMore = batch.hasMore;
    }
    return { ...drained, payloads: drained.messages.map(({ payload }) => payload.toString()) };
  }

  async commitAll(origin = 'b1'): Promise<void> {
    const { epoch, shards } = await this.state(origin);
    const cursors = shards.map(({ shard, received }) => ({ shard, offset: received, counts: { stored: received } }));
    await this.ask('committed', { type: 'commit', origin, epoch, cursors });
  }
}

/** Publishes numbered QoS 1 readings from 20 devices and returns their payloads. */
export async function publishMany(port: number, count: number, bytes = 0): Promise<string[]> {
  const { mqtt } = await connect(port);
  const payloads = Array.from({ length: count }, (_, at) => String(at).padEnd(bytes));
  for (let from = 0; from < count; from += 100) {
    await Promise.all(
      payloads
        .slice(from, from + 100)
        .map((payload, at) => mqtt.publishAsync(stateTopic(at % 20), payload, { qos: 1 })),
    );
  }
  return payloads;
}
