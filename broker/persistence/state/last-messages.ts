import type { Message } from './message.ts';

/** A topic's newest message. */
export interface LastMessage extends Pick<Message, 'topic' | 'qos' | 'marks' | 'properties' | 'publisher'> {
  /** In latin1, which is the cheapest copy of a few bytes. */
  payload: string;
  receivedMs: number;
  /** Whether gateways ingest it. */
  isFed: boolean;
}

/** The limit on each of two generations. The older one is forgotten when the newer is full. */
const GENERATION_BYTES_MAX = 8 * 1_024 * 1_024;
const ENTRY_BYTES = 200;

/**
 * Remembers the newest QoS 1 or 2 message of recently used topics. A message that waited on another broker during a partition arrives after
 * later ones, and would leave a subscriber with an old `ON` after its `OFF`. The newest one is then repeated.
 */
export class LastMessages {
  readonly #hasPeers: () => boolean;
  #current = new Map<string, LastMessage>();
  #previous = new Map<string, LastMessage>();
  #bytes = 0;

  constructor(hasPeers: () => boolean) {
    this.#hasPeers = hasPeers;
  }

  /** A broker without peers remembers nothing. */
  get isNeeded(): boolean {
    return this.#hasPeers();
  }

  note({ topic, payload, qos, marks, properties, publisher, receivedMs = 0 }: Message, isFed: boolean): void {
    if (qos === 0 || topic.startsWith('$') || !this.isNeeded) return;
    const before = this.#current.get(topic);
    this.#bytes += payload.length + (before === undefined ? ENTRY_BYTES + topic.length : -before.payload.length);
    const text = payload.toString('latin1');
    this.#current.set(topic, { topic, payload: text, qos, marks, properties, publisher, receivedMs, isFed });
    if (this.#bytes > GENERATION_BYTES_MAX)
      [this.#previous, this.#current, this.#bytes] = [this.#current, new Map(), 0];
  }

  /** The topic's newest message, if it reached the site after this one, and through another broker. */
  newerThan({ topic, marks, receivedMs = 0 }: Message): LastMessage | undefined {
    const last = this.#current.get(topic) ?? this.#previous.get(topic);
    return last && last.receivedMs > receivedMs && last.marks?.origin !== marks?.origin ? last : undefined;
  }
}
