import { FilterTree } from '../../topic-filters/index.ts';
import type { Qos } from './message.ts';
import type { StoredSubscription } from './records.ts';

/** A session's subscriptions by filter. Routing ignores MQTT 5 subscription options; sessions that use them look them up here. */
export class SessionSubscriptions extends Map<string, StoredSubscription> {
  /** Built on first use. */
  #tree: FilterTree<StoredSubscription> | undefined;
  #noLocal = 0;
  #identified = 0;
  /** At least the highest `from` of any subscription, so that most messages need no lookup. */
  #starts: Map<string, number> | undefined;

  get hasIdentifiers(): boolean {
    return this.#identified > 0;
  }

  override set(filter: string, subscription: StoredSubscription): this {
    this.#count(this.get(filter), -1);
    this.#count(subscription, 1);
    this.#tree?.set(filter, subscription);
    for (const [source, start] of Object.entries(subscription.from ?? {})) {
      this.#starts ??= new Map();
      this.#starts.set(source, Math.max(start, this.#starts.get(source) ?? 0));
    }
    return super.set(filter, subscription);
  }

  override delete(filter: string): boolean {
    this.#count(this.get(filter), -1);
    this.#tree?.delete(filter);
    return super.delete(filter);
  }

  override clear(): void {
    for (const filter of this.keys()) this.delete(filter);
  }

  /** The non-shared subscriptions that match a topic. */
  matching(topic: string): StoredSubscription[] {
    if (this.#tree === undefined) {
      this.#tree = new FilterTree();
      for (const [filter, subscription] of this) this.#tree.set(filter, subscription);
    }
    const found: StoredSubscription[] = [];
    this.#tree.match(topic, (subscription) => found.push(subscription));
    return found;
  }

  /** Whether a message precedes the `from` of every subscription that it matches. */
  isBelowStart(topic: string, source: string, sequence: number): boolean {
    if (sequence >= (this.#starts?.get(source) ?? 0)) return false;
    const matching = this.matching(topic);
    return matching.length > 0 && matching.every(({ from }) => sequence < (from?.[source] ?? 0));
  }

  hasNoLocal(topic: string): boolean {
    return this.#noLocal > 0 && this.matching(topic).some(({ nl }) => nl);
  }

  /** The QoS at which the client receives its own message; undefined when No Local forbids it [MQTT-3.8.3-3]. */
  echoQos(topic: string, granted: Qos): Qos | undefined {
    if (!this.hasNoLocal(topic)) return granted;
    const levels = this.matching(topic).flatMap(({ nl, qos }) => (nl ? [] : qos));
    return levels.length === 0 ? undefined : (Math.min(granted, Math.max(...levels)) as Qos);
  }

  #count(subscription: StoredSubscription | undefined, change: 1 | -1): void {
    if (subscription?.nl) this.#noLocal += change;
    if (subscription?.subscriptionIdentifier !== undefined) this.#identified += change;
  }
}

/** Retain Handling, MQTT 5 section 3.8.3.1. */
export function wantsRetained({ rh = 0 }: StoredSubscription, isNew: boolean): boolean {
  return rh === 0 || (rh === 1 && isNew);
}
