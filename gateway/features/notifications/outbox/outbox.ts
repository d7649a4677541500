import type { Clock } from '../../../../core/base/time/index.ts';
import { ALERT_HISTORY_MAX } from '../../../../core/protocol/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import {
  type EventRecord,
  eventKey,
  fitting,
  type Head,
  NAMES_BYTES_MAX,
  type NewEvent,
  put,
  type Target,
} from '../records.ts';
import type { Source } from '../source.ts';
import { isStillFiring } from './expiry.ts';
import type { OutboxMirror } from './mirror.ts';

/** Limit on undelivered events, which are kept even beyond the history's limit. Above it, the oldest is dropped. */
const QUEUE_MAX = 5_000;
/** Limit on events that await the archive. Above it, the oldest is dropped. */
const UNARCHIVED_MAX = 10_000;
/** When the queue is over its limit, up to this many old events are not dropped, because their alerts are still firing. */
const SPARED_MAX = 500;
/** Keeps a commit within the KV store's limit of 128 operations. */
const TRIMMED_MAX = 100;

export interface OutboxOptions {
  mirror: OutboxMirror;
  source: Source;
  /** The stores to which the history is written. */
  stores: readonly unknown[];
  clock: Clock;
  /** Replaces the target `scopes`. */
  routed: (event: NewEvent) => NewEvent;
}

/** Builds the writes that add events to the history and the delivery queue, for the caller to commit with their cause. */
export class Outbox {
  readonly #options: OutboxOptions;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** No write if the history has the event already, or if a transient event has nobody to go to. */
  enqueue(given: NewEvent, head: Head, stores = this.#options.stores.length): Operation[] {
    const [{ mirror, clock }, { unnamed = [], ...event }] = [this.#options, this.#options.routed(given)];
    const { targets } = event;
    if ((event.isTransient && targets.length === 0) || mirror.eventWithId(event.notification.id)) return [];
    const sequence = ++head.sequence;
    const copies = Array.from({ length: event.isReminder ? 0 : stores }, (_, at): Target => `store/${at}`);
    const record: EventRecord = { ...event, sequence, queuedMs: clock.wallMs(), targets: [...targets, ...copies] };
    if (unnamed.length > 0 && targets.some((target) => target !== 'mqtt'))
      record.unnamed = fitting(unnamed, NAMES_BYTES_MAX);
    return [put(eventKey(sequence), record)];
  }

  /** The writes that delete old events. Those after the sequence number `archived` still await the archive. */
  trim(head: Head, archived: number): Operation[] {
    const { events, queue } = this.#options.mirror;
    const operations: Operation[] = [];
    let excess = queue.size - QUEUE_MAX;
    let spared = 0;
    let old = events.size - ALERT_HISTORY_MAX;
    for (const [key, event] of events) {
      const { targets } = event;
      if (old-- <= 0 || operations.length === TRIMMED_MAX) break;
      if (targets.length > 0) {
        if (excess <= 0 || (spared < SPARED_MAX && isStillFiring(event, this.#options) && ++spared)) continue;
        excess--;
      } else if (event.sequence >= archived) {
        // Keeps unarchived events up to a limit. The last archived event stays too, as proof that trimming has not reached later ones.
        if (events.size - operations.length <= UNARCHIVED_MAX) continue;
      }
      if (event.sequence > archived) head.unarchived = (head.unarchived ?? 0) + 1;
      head.dropped += targets.length;
      operations.push({ op: 'delete', range: { key } });
    }
    return operations;
  }
}
