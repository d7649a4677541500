/** Limit on messages being reassembled per site. Beyond it the oldest is dropped, and requested again if it was incomplete. */
const MESSAGES_MAX = 4;

interface Message {
  count: number;
  /** Parts received. */
  there: number;
  /** Emptied on completion. The entry stays, so that a duplicate part does not start a new message. */
  parts: (Buffer | undefined)[];
}

export class Assembly {
  readonly #messages = new Map<string, Message>();
  readonly #onDropped: () => void;

  /** `onDropped` is called when an incomplete message is evicted. */
  constructor(onDropped: () => void) {
    this.#onDropped = onDropped;
  }

  /** Returns the number of parts received, and the message once it is complete. */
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
