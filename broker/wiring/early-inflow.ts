import { isStreamTopic } from '../../core/protocol/index.ts';
import type { PreviewMessage } from '../federation/port.ts';
import type { MessageRouter } from '../mqtt/server/index.ts';
import type { BeforeRouting, BrokerStore } from '../persistence/journal/index.ts';
import { type BatchMessage, type LinkOrigin, type Message, volatileMessage } from '../persistence/state/index.ts';

/** A larger batch is a backlog or a busy stream, which `LinkPacer` paces by its syncs. */
const MESSAGES_MAX = 16;

interface EarlyInflowOptions {
  origin: string;
  store: BrokerStore;
  messageRouter: MessageRouter;
  /** The origin's journal position below which its records have taken effect here. */
  acceptedUntil: () => number;
}

const keyOf = ({ topic, payload }: Pick<Message, 'topic' | 'payload'>): string =>
  `${topic}\0${payload.toString('latin1')}`;

/** Gives clean sessions one origin's QoS 1 readings before they are synced here, in the origin's order. */
export class EarlyInflow {
  readonly #options: EarlyInflowOptions;
  /** The origin's position of the last batch that was delivered early. */
  #position = -1;
  /** The messages of the last preview that the stream has yet to bring. Not their positions, which the origin reuses after a failed write. */
  #previewed: string[] = [];

  constructor(options: EarlyInflowOptions) {
    this.#options = options;
  }

  /** Delivers messages that the origin is still syncing. Call it only if the batch at `previous` is the last that has arrived. */
  preview(messages: readonly PreviewMessage[], previous: number): void {
    this.#whenNext(previous, () => {
      this.#deliver(messages);
      this.#previewed = messages.map(keyOf);
    });
  }

  /**
   * Call just before committing a batch. `beforeRouting` keeps the commit from repeating what was delivered, and `mayWait` is true if no
   * subscriber waits for its sync.
   */
  batch(messages: readonly BatchMessage[], link: LinkOrigin): { beforeRouting: BeforeRouting; mayWait: boolean } {
    let isDelivered = false;
    if (messages.length <= MESSAGES_MAX && messages.every(isPlainReading))
      this.#whenNext(link.previous, () => {
        isDelivered = true;
        this.#position = link.position;
        this.#deliver(messages);
      });
    const { index } = this.#options.store.state;
    return {
      beforeRouting: (_, applied) => {
        applied.messages = isDelivered ? [] : this.#notPreviewed(applied.messages);
      },
      mayWait: isDelivered && messages.every(({ topic }) => index.match(topic).length === 0),
    };
  }

  /** Calls back if all up to `previous` has been delivered, and nothing beyond. So a resent batch waits, and a failing disk repeats it once. */
  #whenNext(previous: number, deliver: () => void): void {
    const { store, acceptedUntil } = this.#options;
    store.queue.after(() => {
      if (store.isWritable && previous === Math.max(this.#position, acceptedUntil() - 1)) deliver();
    });
  }

  /** Another stream message ends the preview: a crashed origin repeats earlier ones, and the subscriber must then get the newest last. */
  #notPreviewed<M extends Pick<Message, 'topic' | 'payload'>>(messages: readonly M[]): M[] {
    if (this.#previewed.length === 0) return messages as M[];
    return messages.filter((message) => {
      if (!isStreamTopic(message.topic)) return true;
      if (this.#previewed.shift() === keyOf(message)) return false;
      this.#previewed = [];
      return true;
    });
  }

  #deliver(messages: readonly PreviewMessage[]): void {
    const { origin, messageRouter } = this.#options;
    for (const { topic, payload } of this.#notPreviewed(messages))
      messageRouter.routeToClean({ ...volatileMessage(topic, payload, { marks: { origin } }), qos: 1, isView: true });
  }
}

function isPlainReading({ topic, qos, retain, properties, shares, isFed, isForShareOnly }: BatchMessage): boolean {
  const isPlain = qos === 1 && !retain && properties === undefined && shares === undefined && !isForShareOnly;
  return isPlain && (isFed === true || isStreamTopic(topic));
}
