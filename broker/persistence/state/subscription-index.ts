import { Cache } from '../../../core/base/structures/index.ts';
import { parseShardTopic, parseShareFilter } from '../../../core/protocol/index.ts';
import { isIngestedMeshTopic, UNFED } from '../../topic-filters/index.ts';
import { FilterTrie } from './filter-trie.ts';
import type { Qos } from './message.ts';
import { ShareGroups } from './share-groups.ts';

export interface Receiver<S> {
  subscriber: S;
  /** The highest QoS among the matching filters (MQTT 3.1.1, 3.3.5). */
  qos: Qos;
}

const NOBODY: readonly never[] = [];
const CACHED_TOPICS_MAX = 10_000;

/**
 * A trie of subscriptions, with lookups cached until a subscription that may match changes.
 *
 * Each shard and `$shard/+/` have their own trie, so that shards without subscribers cost nothing.
 */
export class SubscriptionIndex<S> {
  readonly #plain = new FilterTrie<S>();
  readonly #shards = new Map<number | '+', FilterTrie<S>>();
  readonly #cache = new Cache<string, readonly Receiver<S>[]>(CACHED_TOPICS_MAX);
  readonly #filters = new Map<string, number>();
  readonly #shares: ShareGroups<S>;
  #size = 0;
  /** Increases whenever the results of match() or matchShard() may change. */
  version = 0;
  /** Called when a filter gains its first subscriber or loses its last. */
  onFilterChanged: (filter: string, isWanted: boolean) => void = () => {};

  /** Shared subscriptions go into `shares` and are not returned by match(). */
  constructor(shares: ShareGroups<S> = new ShareGroups()) {
    this.#shares = shares;
  }

  /** The number of (subscriber, filter) pairs. */
  get size(): number {
    return this.#size;
  }

  get hasShards(): boolean {
    return this.#shards.size > 0;
  }

  filters(): IterableIterator<string> {
    return this.#filters.keys();
  }

  has(filter: string): boolean {
    return this.#filters.has(filter);
  }

  add(filter: string, subscriber: S, qos: Qos): void {
    if (parseShareFilter(filter) !== undefined) {
      if (this.#shares.add(filter, subscriber, qos)) this.#size += 1;
      return;
    }
    this.version += 1;
    const place = this.#place(filter);
    if (place.trie.add(place.filter, subscriber, qos)) {
      this.#size += 1;
      const count = this.#filters.get(filter) ?? 0;
      this.#filters.set(filter, count + 1);
      if (count === 0) this.onFilterChanged(filter, true);
    }
    this.#invalidate(filter);
  }

  remove(filter: string, subscriber: S): void {
    if (parseShareFilter(filter) !== undefined) {
      if (this.#shares.remove(filter, subscriber)) this.#size -= 1;
      return;
    }
    const place = this.#place(filter);
    if (!place.trie.remove(place.filter, subscriber)) return;
    this.version += 1;
    if (place.shard !== undefined && place.trie.isEmpty) this.#shards.delete(place.shard);
    this.#size -= 1;
    this.#invalidate(filter);
    const count = this.#filters.get(filter) ?? 1;
    if (count > 1) {
      this.#filters.set(filter, count - 1);
    } else {
      this.#filters.delete(filter);
      this.onFilterChanged(filter, false);
    }
  }

  /** Each subscriber appears once. */
  match(topic: string): readonly Receiver<S>[] {
    const known = this.#cache.get(topic);
    if (known !== undefined) return known;
    const found = receiversOf<S>([this.#plain], [topic]);
    this.#cache.set(topic, found);
    return found;
  }

  /** The subscribers of the topic under its shard prefix. */
  matchShard(shard: number, topic: string, isFed = isIngestedMeshTopic(topic)): readonly Receiver<S>[] {
    const one = this.#shards.get(shard);
    const any = this.#shards.get('+');
    if (one === undefined && any === undefined) return NOBODY;
    const key = `${isFed ? '$shard' : UNFED}\0${topic}`;
    const known = this.#cache.get(key);
    if (known !== undefined) return known;
    const found = receiversOf(
      [one, any].filter((trie) => trie !== undefined),
      isFed ? [topic] : [topic, UNFED],
    );
    this.#cache.set(key, found);
    return found;
  }

  #invalidate(filter: string): void {
    if (/^\$|[+#]/.test(filter)) this.#cache.clear();
    else this.#cache.delete(filter);
  }

  #place(filter: string): { trie: FilterTrie<S>; filter: string; shard?: number | '+' } {
    const sharded = parseShardFilter(filter);
    if (sharded === undefined) return { trie: this.#plain, filter };
    const trie = this.#shards.getOrInsertComputed(sharded.shard, () => new FilterTrie<S>());
    return { trie, filter: sharded.filter, shard: sharded.shard };
  }
}

/** Parses `$shard/{n}/{filter}` or `$shard/+/{filter}`; undefined for any other filter. */
export function parseShardFilter(filter: string): { shard: number | '+'; filter: string } | undefined {
  if (!filter.startsWith('$shard/')) return undefined;
  if (filter.startsWith('$shard/+/') && filter.length > 9) return { shard: '+', filter: filter.slice(9) };
  const parsed = parseShardTopic(filter);
  return parsed === undefined ? undefined : { shard: parsed.shard, filter: parsed.topic };
}

function receiversOf<S>(tries: FilterTrie<S>[], topics: string[]): readonly Receiver<S>[] {
  const best = new Map<S, Qos>();
  const visit = (subscriber: S, qos: Qos): void => {
    const known = best.get(subscriber);
    if (known === undefined || known < qos) best.set(subscriber, qos);
  };
  for (const trie of tries) for (const topic of topics) trie.match(topic, visit);
  return best.size === 0 ? NOBODY : [...best].map(([subscriber, qos]) => ({ subscriber, qos }));
}
