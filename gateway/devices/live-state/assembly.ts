/** Messages of one site that are remembered at once; beyond, the oldest goes, and is asked for again where it was not whole. */
const MESSAGES_MAX = 4;

interface Message {
  count: number;
  /** How many parts have come. */
  there: number;
  /** None any more once it was whole: it is remembered so that a part that comes again begins no new one. */
  parts: (Buffer | undefined)[];
}

/** What has come of the messages that another site sends in parts: in any order, and some twice. */
export class Assembly {
  readonly #messages = new Map<string, Message>();
  readonly #onDropped: () => void;

  /** `onDropped`: one went that was not whole. */
  constructor(onDropped: () => void) {
    this.#onDropped = onDropped;
  }

  /** Returns how many parts of the message are there, and with the last one the message. */
  take(id: string, number: number, count: number, part: Buffer): { there: number; whole?: Buffer } {
    const message = this.#messages.get(id) ?? this.#begin(id, count);
    if (message.count !== count) throw new RangeError('Invalid message fragment.');
    if (message.there === count || message.parts[number] !== undefined) return { there: message.there };
    message.parts[number] = part;
    message.there++;
    if (message.there < count) return { there: message.there };
    const whole = Buffer.concat(message.parts as Buffer[]);
    message.parts = [];
    return { there: count, whole };
  }

  clear(): void {
    this.#messages.clear();
  }

  #begin(id: string, count: number): Message {
    const message: Message = { count, there: 0, parts: new Array(count) };
    this.#messages.set(id, message);
    const [oldest] = this.#messages;
    if (this.#messages.size > MESSAGES_MAX && oldest !== undefined) {
      this.#messages.delete(oldest[0]);
      if (oldest[1].there < oldest[1].count) this.#onDropped();
    }
    return message;
  }
}
