import type { MqttClient } from 'mqtt';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { SHARD_COUNT, shardTopic } from '../../../core/protocol/index.ts';

export interface SubscriptionsOptions {
  /** Those to begin with. */
  shards: readonly number[];
  /** Filters beside those of the shards. */
  filters: readonly string[];
  /** Told when the broker keeps a session over exactly these shards: from then on no reading of theirs passes by. */
  onSubscribed: (shards: readonly number[]) => void;
}

/** What a gateway's kept session is subscribed to: its shards, which change, and some filters. */
export class Subscriptions {
  readonly #options: SubscriptionsOptions;
  #client: MqttClient | undefined;
  #log: Logger | undefined;
  #shards: readonly number[];
  /** What the present connection has subscribed to; undefined before the first answer. */
  #granted: readonly number[] | undefined;
  #isSettling = false;
  readonly #again = new Set<number>();

  constructor(options: SubscriptionsOptions) {
    this.#options = options;
    this.#shards = options.shards;
  }

  /** Whether readings come in. */
  get isUp(): boolean {
    return this.#granted !== undefined;
  }

  /** See MeshClient. */
  set(shards: readonly number[], again: readonly number[]): void {
    this.#shards = [...shards];
    for (const shard of again) this.#again.add(shard);
    if (this.#granted !== undefined) void this.#settle();
  }

  /** A connection is up. */
  begin(client: MqttClient, log: Logger): void {
    this.#client = client;
    this.#log = log;
    this.#granted = undefined;
    this.#isSettling = false;
    void this.#settle();
  }

  /** It is over. */
  end(): void {
    this.#client = undefined;
    this.#granted = undefined;
  }

  /** Subscribes until the broker has what is wanted, also when that changes meanwhile. One at a time for a connection. */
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
      // Connected without its shards a gateway would be idle for ever: the next connection tries again.
      this.#log?.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to subscribe');
      client.stream.destroy();
    } finally {
      if (this.#client === client) this.#isSettling = false;
    }
  }

  /** A kept session may hold any shards of earlier, whose readings are another's now. */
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
