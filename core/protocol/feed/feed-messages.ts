export interface FeedMessage {
  shard: number;
  offset: number;
  /** Journal position * 4096 + index in the record: unique and ascending at the origin, the broker that received the message. */
  sequence: number;
  /** The origin's wall time on receipt, in whole ms. */
  receivedMs: number;
  /** False when the origin had not yet synchronized its clock. */
  isClockSynced: boolean;
  /** The clock era (see clock-era.ts) of `receivedMs`; absent if the origin broker records none. */
  eraTag?: number | undefined;
  /** The publishing account; empty for the broker itself. */
  account: string;
  topic: string;
  payload: Buffer;
  /** MQTT 5 properties in their wire encoding. */
  properties?: Buffer | undefined;
}

const BYTES_PER_ROW = 3 * 8 + 5 * 4 + 3;

/** The messages of one fetch in journal order, as columns with the meanings of FeedMessage. Columns may exceed `length`. */
export class FeedMessages {
  length = 0;
  /** Holds the topics and payloads, with other bytes between them. It is never reused, and must not be changed. */
  bytes: Buffer = Buffer.alloc(0);
  /** The publishing accounts; a name may occur more than once. */
  readonly accounts: string[] = [];
  /** MQTT 5 properties, by message index. */
  readonly properties = new Map<number, Buffer>();
  readonly offset: Float64Array;
  readonly sequence: Float64Array;
  readonly receivedMs: Float64Array;
  readonly topicStart: Uint32Array;
  readonly topicEnd: Uint32Array;
  readonly payloadStart: Uint32Array;
  readonly payloadEnd: Uint32Array;
  /** An index into `accounts`. */
  readonly account: Uint32Array;
  readonly shard: Uint8Array;
  /** The clock era's tag; 0 for none. */
  readonly eraTag: Uint8Array;
  readonly isClockSynced: Uint8Array;

  constructor(capacity: number) {
    const memory = new ArrayBuffer(capacity * BYTES_PER_ROW);
    this.offset = new Float64Array(memory, 0, capacity);
    this.sequence = new Float64Array(memory, 8 * capacity, capacity);
    this.receivedMs = new Float64Array(memory, 16 * capacity, capacity);
    this.topicStart = new Uint32Array(memory, 24 * capacity, capacity);
    this.topicEnd = new Uint32Array(memory, 28 * capacity, capacity);
    this.payloadStart = new Uint32Array(memory, 32 * capacity, capacity);
    this.payloadEnd = new Uint32Array(memory, 36 * capacity, capacity);
    this.account = new Uint32Array(memory, 40 * capacity, capacity);
    this.shard = new Uint8Array(memory, 44 * capacity, capacity);
    this.eraTag = new Uint8Array(memory, 45 * capacity, capacity);
    this.isClockSynced = new Uint8Array(memory, 46 * capacity, capacity);
  }

  /** Copies the topics and payloads. */
  static of(list: readonly FeedMessage[]): FeedMessages {
    const messages = new FeedMessages(list.length);
    let end = 0;
    for (const [index, message] of list.entries()) {
      messages.shard[index] = message.shard;
      messages.offset[index] = message.offset;
      messages.sequence[index] = message.sequence;
      messages.receivedMs[index] = message.receivedMs;
      messages.isClockSynced[index] = Number(message.isClockSynced);
      messages.eraTag[index] = message.eraTag ?? 0;
      messages.account[index] = messages.accounts.push(message.account) - 1;
      messages.topicStart[index] = end;
      end += Buffer.byteLength(message.topic);
      messages.topicEnd[index] = messages.payloadStart[index] = end;
      end += message.payload.length;
      messages.payloadEnd[index] = end;
      if (message.properties) messages.properties.set(index, Buffer.from(message.properties));
    }
    messages.length = list.length;
    messages.bytes = Buffer.concat(list.flatMap(({ topic, payload }) => [Buffer.from(topic), payload]));
    return messages;
  }

  topic(index: number): string {
    return this.bytes.toString('utf8', this.topicStart[index], this.topicEnd[index]);
  }

  /** A view on `bytes`. */
  payload(index: number): Buffer {
    return this.bytes.subarray(this.payloadStart[index], this.payloadEnd[index]);
  }

  /** Allocates; avoid it on hot paths. */
  at(index: number): FeedMessage {
    return {
      shard: this.shard[index]!,
      offset: this.offset[index]!,
      sequence: this.sequence[index]!,
      receivedMs: this.receivedMs[index]!,
      isClockSynced: this.isClockSynced[index] === 1,
      eraTag: this.eraTag[index] || undefined,
      account: this.accounts[this.account[index]!]!,
      topic: this.topic(index),
      payload: this.payload(index),
      properties: this.properties.get(index),
    };
  }

  *[Symbol.iterator](): Generator<FeedMessage> {
    for (let index = 0; index < this.length; index++) yield this.at(index);
  }
}
