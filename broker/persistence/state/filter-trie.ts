import { FilterTree } from '../../topic-filters/index.ts';
import type { Qos } from './message.ts';

export class FilterTrie<S> {
  readonly #tree = new FilterTree<Map<S, Qos>>();

  get isEmpty(): boolean {
    return this.#tree.isEmpty;
  }

  /** Adds or updates; true if the subscription is new. */
  add(filter: string, subscriber: S, qos: Qos): boolean {
    const subscribers = this.#tree.ensure(filter, () => new Map());
    const isNew = !subscribers.has(subscriber);
    subscribers.set(subscriber, qos);
    return isNew;
  }

  remove(filter: string, subscriber: S): boolean {
    const subscribers = this.#tree.get(filter);
    if (subscribers?.delete(subscriber) !== true) return false;
    if (subscribers.size === 0) this.#tree.delete(filter);
    return true;
  }

  /** Visits every subscription that matches; a subscriber with two matching filters is visited twice. */
  match(topic: string, visit: (subscriber: S, qos: Qos) => void): void {
    this.#tree.match(topic, (subscribers) => {
      for (const [subscriber, qos] of subscribers) visit(subscriber, qos);
    });
  }
}
