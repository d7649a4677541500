import { matchesPattern } from '../../core/protocol/index.ts';
import type { EditEvent } from '../edits/index.ts';
import type { Windows } from '../metrics/index.ts';
import type { ReadingBatch, Shape } from '../series/index.ts';
import type { Subscriber, Value } from './subscriber.ts';
import { Subscription } from './subscription.ts';
import type { WaitingOptions } from './waiting.ts';

export interface FeedOptions extends WaitingOptions {
  site: string;
  /** Without them, every window is unknown. */
  windows?: Windows | undefined;
  /** Whether another device has taken a name since a time. A restart repeats the event of an unfinished rename. */
  isTaken?: (name: string, sinceMs: number) => boolean;
}

/** Passes the latest values of the devices that this gateway ingests to the features with rules. See docs/design/latest-values.md. */
export class LatestFeed {
  readonly windows: Windows | undefined;
  readonly #options: FeedOptions;
  readonly #subscriptions: Subscription<Value>[] = [];

  constructor(options: FeedOptions) {
    this.#options = options;
    this.windows = options.windows;
  }

  subscribe<V extends Value>(subscriber: Subscriber<V>): Subscription<V> {
    const subscription = new Subscription(subscriber, this.#options);
    this.#subscriptions.push(subscription);
    return subscription;
  }

  /** Call with each reading that is its device's newest, even one that cannot be stored. It may be called twice for one reading. */
  note(batch: ReadingBatch, index: number): void {
    const { site, device } = (batch.shapes[index] as Shape).device;
    if (site !== this.#options.site) return;
    this.windows?.note(device, batch, index);
    for (const each of this.#subscriptions) each.note(device, batch, index);
  }

  /** Call with each other reading. It matters only to windows. */
  noteOlder(batch: ReadingBatch, index: number): void {
    const { site, device } = (batch.shapes[index] as Shape).device;
    if (site === this.#options.site) this.windows?.note(device, batch, index);
  }

  /** Call when shards have moved to other gateways, which may have newer readings. */
  forget(shards: ReadonlySet<number>): void {
    this.windows?.forget(shards);
    for (const { subscriber, waiting, lagging } of this.#subscriptions) {
      waiting.interrupt(shards);
      lagging.clear();
      subscriber.forget?.(shards);
    }
  }

  /** Forgets what was seen under a name. Values that wait are rechecked under `newName`, if one is given. */
  drop(device: string, newName?: string): void {
    this.windows?.drop(device, newName);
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
    } else if (event.kind === 'history' || event.kind === 'import')
      this.windows?.refill(
        (device) => event.kind === 'import' || event.devices.some((each) => matchesPattern(each, device)),
      );
    else if (event.kind === 'delete')
      for (const { subscriber, waiting } of this.#subscriptions) {
        waiting.correct(event.entry, event.isDeleted);
        subscriber.correct(event.entry, event.isDeleted);
      }
  }

  /** Call after the last reading. */
  stop(): void {
    this.windows?.stop();
    for (const { waiting } of this.#subscriptions) waiting.stop();
  }
}
