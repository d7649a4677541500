import type { MqttClient } from 'mqtt';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { SHARD_COUNT, shardTopic } from '../../../core/protocol/index.ts';

export interface SubscriptionsOptions {
  /** The initial shards. */
  shards: readonly number[];
  filters: readonly string[];
  /** Called once the broker's persistent session covers exactly these shards. */
  onSubscribed: (shards: readonly number[]) => void;
}

export class Subscriptions {
  readonly #options: SubscriptionsOptions;
  #client: MqttClient | undefined;
  #log: Logger | undefined;
  #shards: readonly number[];
  /** The shards subscribed on this connection; undefined before the first SUBACK. */
  #granted: readonly number[] | undefined;
  #isSettling = false;
  readonly #again = new Set<number>();

  constructor(options: SubscriptionsOptions) {
    this.#options = options;
    this.#shards = options.shards;
  }

  get isUp(): boolean {
    return this.#granted !== undefined;
  }

  set(shards: readonly number[], again: readonly number[]): void {
    this.#shards = [...shards];
    for (const shard of again) this.#again.add(shard);
    if (this.#granted !== undefined) void this.#settle();
  }

  begin(client: MqttClient, log: Logger): void {
    this.#client = client;
    this.#log = log;
    this.#granted = undefined;
    this.#isSettling = false;
    void this.#settle();
  }

  end(): void {
    this.#client = undefined;
    this.#granted = undefined;
  }

  /** Loops until the subscriptions match the wanted shards, which may change meanwhile. One loop per connection. */
  async #settle(): Promise<void> {
    const client = this.#client;
    if (client === undefined || this.#isSettling) return;
    this.#isSettling = true;
    try {
      while (this.#granted !== this.#shards) {
        const wanted = this.#shards;
        await this.#subscribe(client, wanted);
        if (this.#client !== client) return;
        this.#granted = wanted;
        this.#log?.info({ shards: wanted.length }, 'connected and subscribed');
        this.#options.onSubscribed(wanted);
      }
    } catch (error) {
      // Reconnects, since a gateway without its subscriptions would stay idle for ever.
      this.#log?.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to subscribe');
      client.stream.destroy();
    } finally {
      if (this.#client === client) this.#isSettling = false;
    }
  }

  /** A resumed MQTT session may still be subscribed to any shard, so the first call unsubscribes from all unwanted ones. */
  async #subscribe(client: MqttClient, wanted: readonly number[]): Promise<void> {
    const granted = this.#granted;
    const isWanted = new Set(wanted);
    const held = granted ?? Array.from({ length: SHARD_COUNT }, (_, shard) => shard);
    const added =
      granted === undefined
        ? [...wanted.map(shardFilter), ...this.#options.filters]
        : wanted.filter((shard) => this.#again.has(shard) || !granted.includes(shard)).map(shardFilter);
    this.#again.clear();
    const removed = held.filter((shard) => !isWanted.has(shard));
    if (added.length > 0) {
      const answers = await client.subscribeAsync(added, { qos: 1 });
      const refused = answers.find(({ qos }) => qos > 2);
      if (refused !== undefined)
        throw new LatticeError('TOPIC_FORBIDDEN', `Not authorized to subscribe to ${refused.topic}.`);
    }
    if (removed.length > 0) await client.unsubscribeAsync(removed.map(shardFilter));
  }
}

function shardFilter(shard: number): string {
  return shardTopic(shard, 'mesh/v1/#');
}
