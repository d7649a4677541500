import type { EditEvent } from '../edits/index.ts';
import type { ReadingBatch, Shape } from '../series/index.ts';
import type { Subscriber, Value } from './subscriber.ts';
import { Subscription } from './subscription.ts';
import type { WaitingOptions } from './waiting.ts';

export interface FeedOptions extends WaitingOptions {
  site: string;
  /** Whether another device has taken a name since a time. A restart repeats the event of an unfinished rename. */
  isTaken?: (name: string, sinceMs: number) => boolean;
}

/** Passes the latest values of the devices that this gateway ingests to the features with rules. See docs/design/latest-values.md. */
export class LatestFeed {
  readonly #options: FeedOptions;
  readonly #subscriptions: Subscription<Value>[] = [];

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  subscribe<V extends Value>(subscriber: Subscriber<V>): Subscription<V> {
    const subscription = new Subscription(subscriber, this.#options);
    this.#subscriptions.push(subscription);
    return subscription;
  }

  /** Call with each reading that is its device's newest, even one that cannot be stored. It may be called twice for one reading. */
  note(batch: ReadingBatch, index: number): void {
    const { site, device } = (batch.shapes[index] as Shape).device;
    if (site === this.#options.site) for (const each of this.#subscriptions) each.note(device, batch, index);
  }

  /** Call when shards have moved to other gateways, which may have newer readings. */
  forget(shards: ReadonlySet<number>): void {
    for (const { subscriber, waiting, lagging } of this.#subscriptions) {
      waiting.interrupt(shards);
      lagging.clear();
      subscriber.forget?.(shards);
    }
  }

  /** Forgets what was seen under a name. Values that wait are rechecked under `newName`, if one is given. */
  drop(device: string, newName?: string): void {
    for (const { subscriber, waiting, lagging } of this.#subscriptions) {
      subscriber.drop?.(device, newName);
      waiting.drop(device, newName);
      lagging.delete(device);
    }
  }

  onEdit(event: EditEvent): void {
    if (event.kind === 'moveSeen') {
      const { kind, from, to, atMs, untilMs } = event.move;
      // This merge gives the name `to` to another sensor.
      if (kind === 'merge' && untilMs === undefined) this.drop(to);
      this.drop(from, untilMs === undefined && !this.#options.isTaken?.(from, atMs) ? to : undefined);
    } else if (event.kind === 'remove' || event.kind === 'forget') {
      if (event.site === this.#options.site) this.drop(event.device);
    } else if (event.kind === 'delete')
      for (const { subscriber, waiting } of this.#subscriptions) {
        waiting.correct(event.entry, event.isDeleted);
        subscriber.correct(event.entry, event.isDeleted);
      }
  }

  /** Call after the last reading. */
  stop(): void {
    for (const { waiting } of this.#subscriptions) waiting.stop();
  }
}
