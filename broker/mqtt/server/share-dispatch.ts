import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { Counters } from '../../counters.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_MESSAGES_MAX,
  type BatchMessage,
  type Delivery,
  type Message,
  ownMessage,
  type Session,
  type ShareTarget,
} from '../../persistence/state/index.ts';
import { encodedBytes } from '../../properties/index.ts';
import type { Except, ShareRouter } from '../shared-subscriptions/index.ts';

export interface ShareDispatchOptions {
  store: BrokerStore;
  router: ShareRouter<Session>;
  counters: Counters;
  log: Logger;
  clock: Clock;
  stopped: AbortSignal;
}

interface Entry {
  message: Message;
  filter: string;
}

const RETRY_MS = 1_000;

/** Reassigns shared-subscription messages whose member is gone. Each is republished durably, to the new member only. */
export class ShareDispatch {
  readonly #options: ShareDispatchOptions;

  constructor(options: ShareDispatchOptions) {
    this.#options = options;
  }

  /** Reassigns a shared-subscription message whose chosen member left before it arrived. A QoS 0 message is dropped. */
  orphaned(message: Message, filter: string): void {
    if (message.qos === 0) {
      this.#options.counters.dropped += 1;
      return;
    }
    this.#publishOrRetry([{ message: ownMessage(message), filter }]);
  }

  /** Reassigns a disconnected member's unacknowledged messages. A persistent session keeps them if no other member is connected. */
  memberGone(session: Session, isPersistent: boolean): void {
    const { store, router } = this.#options;
    const except = { subscriber: session };
    const hasOther = new Map<string, boolean>();
    const going: { message: Message; filter: string; delivery: Delivery }[] = [];
    for (const delivery of session.queue.deliveries()) {
      const { share: filter, message } = delivery;
      // A QoS 2 message that may have arrived must not be reassigned (MQTT 5, 4.8.2).
      if (filter === undefined || (delivery.qos === 2 && delivery.phase !== 'queued')) continue;
      const isOther = hasOther.getOrInsertComputed(
        filter,
        () => !isPersistent || router.hasConnected(filter, message.topic, except),
      );
      if (isOther) going.push({ message, filter, delivery });
    }
    if (going.length === 0) return;
    for (const { delivery } of going) session.queue.remove(delivery.id);
    this.#publish(going, except, (isPublished) => {
      if (isPublished) {
        if (isPersistent) for (const { delivery } of going) store.acknowledged(session.clientId, delivery.id);
      } else if (store.state.sessions.get(session.clientId) === session) {
        // This includes a session that was about to be deleted, since that write fails too.
        for (const { delivery } of going) session.queue.push(delivery);
      } else {
        void this.#retry(going);
      }
    });
  }

  /** Repeats a failed write of messages that no session holds. They cannot pile up, because no others arrive while writes fail. */
  async #retry(entries: readonly Entry[]): Promise<void> {
    const { clock, stopped } = this.#options;
    await delay(clock, RETRY_MS, stopped);
    if (!stopped.aborted) this.#publishOrRetry(entries);
  }

  #publishOrRetry(entries: readonly Entry[]): void {
    this.#publish(entries, {}, (isPublished) => {
      if (!isPublished) void this.#retry(entries);
    });
  }

  #publish(entries: readonly Entry[], except: Except<Session>, done: (isPublished: boolean) => void): void {
    const messages: BatchMessage[] = [];
    for (const { message, filter } of entries) {
      const target = this.#options.router.targetOf(filter, message.topic, except);
      if (target !== undefined) messages.push(batchMessageOf(message, target));
      else this.#options.counters.dropped += 1;
    }
    const batches = [...batchesOf(messages)];
    let left = batches.length;
    let isPublished = true;
    if (left === 0) done(true);
    for (const batch of batches) {
      const finish = (): void => {
        left -= 1;
        if (left === 0) done(isPublished);
      };
      this.#options.store.commitWith({ kind: 'batch', stampMs: 0, messages: batch }, finish, (error) => {
        isPublished = false;
        const fields = { code: codeOf(error), count: batch.length, error: messageOf(error) };
        this.#options.log.error(fields, 'failed to reassign messages of a shared subscription');
        finish();
      });
    }
  }
}

function batchMessageOf({ topic, payload, qos, properties }: Message, target: ShareTarget): BatchMessage {
  const bytes = Buffer.from(payload as string);
  return { topic, payload: bytes, properties, qos, retain: false, shares: [target], isForShareOnly: true };
}

function* batchesOf(messages: readonly BatchMessage[]): Generator<BatchMessage[]> {
  let batch: BatchMessage[] = [];
  let bytes = 0;
  for (const message of messages) {
    const messageBytes = message.payload.length + message.topic.length + encodedBytes(message.properties);
    if (batch.length > 0 && (bytes + messageBytes > BATCH_BYTES_MAX || batch.length === BATCH_MESSAGES_MAX)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(message);
    bytes += messageBytes;
  }
  if (batch.length > 0) yield batch;
}
