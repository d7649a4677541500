import { filterCovers, filterMatches } from '../../core/protocol/index.ts';
import type { BridgeRoute } from '../config/bridge.ts';
import type { StoredSubscription } from '../persistence/state/index.ts';

type Side = 'localPrefix' | 'remotePrefix';

/** Selects and maps the topics that cross a bridge, like Mosquitto's `topic` lines. */
export class Routes {
  readonly #out: readonly BridgeRoute[];
  readonly #in: readonly BridgeRoute[];
  readonly localSubscriptions: readonly StoredSubscription[];
  readonly remoteSubscriptions: readonly StoredSubscription[];

  constructor(routes: readonly BridgeRoute[]) {
    this.#out = routes.filter(({ direction }) => direction !== 'in');
    this.#in = routes.filter(({ direction }) => direction !== 'out');
    this.localSubscriptions = subscriptionsOf(this.#out, 'localPrefix');
    this.remoteSubscriptions = subscriptionsOf(this.#in, 'remotePrefix');
  }

  toRemote(topic: string): string | undefined {
    return mapped(this.#out, topic, 'localPrefix', 'remotePrefix');
  }

  toLocal(topic: string): string | undefined {
    return mapped(this.#in, topic, 'remotePrefix', 'localPrefix');
  }

  comesIn(remoteTopic: string): boolean {
    return this.#in.some((route) => filterMatches(route.remotePrefix + route.filter, remoteTopic));
  }
}

function mapped(routes: readonly BridgeRoute[], topic: string, from: Side, to: Side): string | undefined {
  for (const route of routes) {
    // Check the prefix too, because the filter `a/#` also matches the topic `a`, which does not begin with `a/`.
    if (!topic.startsWith(route[from]) || !filterMatches(route[from] + route.filter, topic)) continue;
    const name = route[to] + topic.slice(route[from].length);
    if (name !== '') return name;
  }
  return undefined;
}

/** Merges duplicate filters at their highest QoS and omits covered ones, because many brokers send one copy per matching filter. */
function subscriptionsOf(routes: readonly BridgeRoute[], side: Side): StoredSubscription[] {
  const found = new Map<string, StoredSubscription>();
  for (const route of routes) {
    const topic = route[side] + route.filter;
    const known = found.get(topic);
    if (known === undefined || known.qos < route.qos) found.set(topic, { topic, qos: route.qos });
  }
  const all = [...found.values()];
  return all.filter(({ topic, qos }) => {
    return !all.some((other) => other.topic !== topic && other.qos >= qos && filterCovers(other.topic, topic));
  });
}
