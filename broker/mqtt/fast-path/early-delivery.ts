import type { Clock } from '../../../core/base/time/index.ts';
import type { PromptSync } from '../../feed/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { type Applied, deliveryIdOf, lesserQos, type Message, type Session } from '../../persistence/state/index.ts';
import type { MessageRouter, SessionConsumer } from '../server/index.ts';

/** The persistent sessions that were sent a message before its sync. The packet id is 0 for QoS 0. */
export type EarlySends = Map<Session, { sender: SessionConsumer; packetId: number }>;

interface EarlyDeliveryOptions {
  store: BrokerStore;
  messageRouter: MessageRouter;
  clock: Clock;
  promptSync: PromptSync;
}

/** A batch's first `messages` messages are delivered at once. Later ones are collected for `delayMs`, so that they share socket writes. */
const BUSY = { messages: 16, delayMs: 10 };

/**
 * Delivers QoS 0 and 1 messages to subscribers before the journal's group commit has synced them. Their records are still applied after the
 * sync, so journal replay is unaffected, and a persistent session that could not take a message early gets it then.
 */
export class EarlyDelivery {
  readonly #store: BrokerStore;
  readonly #router: MessageRouter;
  readonly #clock: Clock;
  readonly #promptSync: PromptSync;
  readonly #waiting: (() => void)[] = [];
  /**
   * The connection for each session's early sends. Set to undefined once a message cannot be sent, so that later ones do not overtake it.
   */
  readonly #senders = new Map<Session, SessionConsumer | undefined>();

  constructor({ store, messageRouter, clock, promptSync }: EarlyDeliveryOptions) {
    this.#clock = clock;
    this.#store = store;
    this.#router = messageRouter;
    this.#promptSync = promptSync;
  }

  /** Sends the message once all earlier records have taken effect. `index` is its place in its batch. */
  send(message: Message, index = 0): EarlySends {
    const sent: EarlySends = new Map();
    this.#waiting.push(() => {
      this.#router.routeToClean(message);
      for (const { subscriber: session, qos } of this.#store.state.index.match(message.topic)) {
        const granted = session.grantedQos(message, message.topic, qos);
        if (granted === undefined || !session.mayRead(message.topic, message.payload)) continue;
        if (this.#router.senderOf(session)?.awaitsSync) this.#promptSync.request();
        const sender = this.#senders.has(session) ? this.#senders.get(session) : this.#router.senderOf(session);
        const packetId = sender?.sendEarly?.(message, lesserQos(message.qos, granted));
        this.#senders.set(session, packetId === undefined ? undefined : sender);
        if (sender !== undefined && packetId !== undefined) sent.set(session, { sender, packetId });
      }
    });
    if (index < BUSY.messages) this.flush();
    else if (this.#waiting.length === 1) this.#clock.setTimer(BUSY.delayMs, () => this.flush());
    return sent;
  }

  /**
   * Queues the waiting sends behind the journal's pending writes. Call it before appending their messages, or they would wait for the sync.
   */
  flush(): void {
    for (const send of this.#waiting.splice(0)) this.#store.queue.after(send);
  }

  /**
   * Marks a record's early deliveries as sent, in `applied` and in the sessions' queues, so that they are not repeated. Call it between
   * applying the record and routing it. `early[i]` belongs to the record's message `i`.
   */
  settle(early: readonly (EarlySends | undefined)[], position: number, applied: Applied): void {
    this.#senders.clear();
    applied.messages = applied.messages.filter(({ index = 0 }) => early[index] === undefined);
    applied.volatile = applied.volatile.filter(
      ({ session, message, topic, share }) =>
        share !== undefined || topic !== message.topic || !early[message.index ?? 0]?.has(session),
    );
    for (const [index, sent] of early.entries()) {
      const id = deliveryIdOf({ position, index }, false);
      for (const [session, { sender, packetId }] of sent ?? []) {
        if (session.queue.removeBareId(packetId)) {
          const inflight = session.queue.markSent((delivery) => delivery.id === id, packetId);
          const current = this.#router.senderOf(session);
          if (inflight !== undefined && current !== sender) current?.resume?.([inflight]);
        } else if (packetId > 0) {
          session.queue.remove(id);
          this.#store.acknowledged(session.clientId, id);
        }
      }
    }
  }

  /** Frees the packet ids of messages that were sent to subscribers before being journalled. Call it if their journal write fails. */
  abort(early: readonly (EarlySends | undefined)[]): void {
    this.#senders.clear();
    for (const sent of early) for (const [{ queue }, { packetId }] of sent ?? []) queue.removeBareId(packetId);
  }
}
