import { Cache } from '../../../core/base/structures/index.ts';
import { isStreamFilter, parseShareFilter, shardOfTopic, shardTopic } from '../../../core/protocol/index.ts';
import { FilterTree, isIngestedMeshTopic, UNFED } from '../../topic-filters/index.ts';

export interface TopicRoute {
  /** Brokers with a subscriber to the topic, directly or under its shard prefix. */
  readonly nodes: ReadonlySet<string>;
  /** The route to use if a reading is not in the journal feed, from which gateways normally fetch it. It adds the gateways' brokers. */
  readonly unfed?: TopicRoute;
  /** For each `$share/{group}/{filter}` that matches it, the brokers with members, sorted. */
  readonly shares: ReadonlyMap<string, readonly string[]>;
}

const CACHED_TOPICS_MAX = 65_536;
const NOBODY: TopicRoute = { nodes: new Set(), shares: new Map() };

/** Indexes all brokers' filters together, so that a topic needs only one lookup. */
export class InterestRoutes {
  readonly #plain = new FilterTree<Set<string>>();
  /** Shared subscriptions, keyed by the filter after `$share/{group}/`, because all groups with that filter match the same topics. */
  readonly #shared = new FilterTree<Map<string, Set<string>>>();
  readonly #cache = new Cache<string, TopicRoute>(CACHED_TOPICS_MAX);
  #filters = 0;
  /** The filters for the readings stream, by broker. No set is empty. */
  readonly streamFilters = new Map<string, Set<string>>();
  shareFilters = 0;

  /** The node must not have the filter already. */
  add(filter: string, node: string): void {
    this.#filters += 1;
    if (isStreamFilter(filter)) this.streamFilters.getOrInsertComputed(node, () => new Set<string>()).add(filter);
    this.#cache.clear();
    const inner = parseShareFilter(filter)?.filter;
    if (inner === undefined) {
      this.#plain.ensure(filter, () => new Set()).add(node);
      return;
    }
    this.shareFilters += 1;
    const groups = this.#shared.ensure(inner, () => new Map());
    const nodes = groups.get(filter);
    if (nodes === undefined) groups.set(filter, new Set([node]));
    else nodes.add(node);
  }

  /** The node must have the filter. */
  remove(filter: string, node: string): void {
    this.#filters -= 1;
    const streamed = this.streamFilters.get(node);
    if (streamed?.delete(filter) && streamed.size === 0) this.streamFilters.delete(node);
    this.#cache.clear();
    const inner = parseShareFilter(filter)?.filter;
    if (inner === undefined) {
      const nodes = this.#plain.get(filter);
      nodes?.delete(node);
      if (nodes?.size === 0) this.#plain.delete(filter);
      return;
    }
    this.shareFilters -= 1;
    const groups = this.#shared.get(inner);
    const nodes = groups?.get(filter);
    nodes?.delete(node);
    if (nodes?.size === 0) groups?.delete(filter);
    if (groups?.size === 0) this.#shared.delete(inner);
  }

  of(topic: string): TopicRoute {
    if (this.#filters === 0) return NOBODY;
    const known = this.#cache.get(topic);
    if (known !== undefined) return known;
    const unfed = this.#find(topic, false);
    const route = isIngestedMeshTopic(topic) && unfed !== NOBODY ? { ...this.#find(topic, true), unfed } : unfed;
    this.#cache.set(topic, route);
    return route;
  }

  #find(topic: string, isFed: boolean): TopicRoute {
    const members = new Map<string, Set<string>>();
    const shard = shardOfTopic(topic);
    const nodes = new Set(isFed || shard === undefined ? [] : this.#plain.get(shardTopic(shard, UNFED)));
    for (const name of shard === undefined ? [topic] : [topic, shardTopic(shard, topic)]) {
      this.#plain.match(name, (found) => {
        for (const node of found) nodes.add(node);
      });
      this.#shared.match(name, (groups) => {
        for (const [filter, found] of groups) members.set(filter, found);
      });
    }
    if (nodes.size === 0 && members.size === 0) return NOBODY;
    return { nodes, shares: new Map([...members].map(([filter, found]) => [filter, [...found].sort()])) };
  }
}
