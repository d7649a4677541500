import { type ByteEntry, ByteTable, keyOf } from '../../base/bytes/index.ts';

/** The PUBLISH fixed header (MQTT 3.1.1, section 3.3). DUP is ignored. */
const PUBLISH = 0x30;
const TYPE_BITS = 0xf0;
const QOS_BITS = 0x06;
const QOS_2 = 0x04;
const RETAIN = 0x01;
/** The longest Remaining Length field (MQTT 3.1.1, section 2.2.3). */
const LENGTH_BYTES_MAX = 4;
const TOPICS_MAX = 16_384;

interface Topic extends ByteEntry<Topic> {
  text: string;
}

/** `packetId` is 0 for QoS 0. The payload is a view of the input. */
export type OnPublish = (topic: string, payload: Buffer, packetId: number, isRetained: boolean) => void;

/**
 * Splits a broker's byte stream into packets and extracts PUBLISH at QoS 0 and 1. Topic strings are interned for fast lookups.
 * MQTT 3.1.1 only: MQTT 5 adds properties.
 */
export class PublishScanner {
  readonly #onPublish: OnPublish;
  readonly #topics = new ByteTable<Topic>(TOPICS_MAX);
  /** The chunks of an incomplete packet. */
  #pieces: Buffer[] = [];
  #gatheredBytes = 0;
  #wantedBytes = 0;

  constructor(onPublish: OnPublish) {
    this.#onPublish = onPublish;
  }

  /** Passes each PUBLISH to `onPublish`, and returns the other complete packets. */
  feed(chunk: Buffer): Buffer[] {
    const bytes = this.#withPieces(chunk);
    const others: Buffer[] = [];
    if (bytes === undefined) return others;
    let at = 0;
    while (at < bytes.length) {
      let bodyAt = at + 1;
      let length = 0;
      let byte = 0x80;
      while (byte >= 0x80 && bodyAt < bytes.length && bodyAt - at <= LENGTH_BYTES_MAX) {
        byte = bytes[bodyAt] as number;
        length += (byte & 0x7f) << (7 * (bodyAt - at - 1));
        bodyAt++;
      }
      if (byte >= 0x80) {
        // Malformed length: let MQTT.js report it.
        if (bodyAt - at > LENGTH_BYTES_MAX) return [...others, bytes.subarray(at)];
        this.#keep(bytes.subarray(at), bodyAt - at + 1);
        break;
      }
      const end = bodyAt + length;
      if (end > bytes.length) {
        this.#keep(bytes.subarray(at), end - at);
        break;
      }
      if (!this.#isTaken(bytes, bytes[at] as number, bodyAt, end)) others.push(bytes.subarray(at, end));
      at = end;
    }
    return others;
  }

  #withPieces(chunk: Buffer): Buffer | undefined {
    if (this.#gatheredBytes === 0) return chunk;
    this.#pieces.push(chunk);
    this.#gatheredBytes += chunk.length;
    if (this.#gatheredBytes < this.#wantedBytes) return undefined;
    const whole = Buffer.concat(this.#pieces, this.#gatheredBytes);
    this.#pieces = [];
    this.#gatheredBytes = 0;
    return whole;
  }

  #keep(piece: Buffer, wantedBytes: number): void {
    this.#pieces = [piece];
    this.#gatheredBytes = piece.length;
    this.#wantedBytes = wantedBytes;
  }

  #isTaken(bytes: Buffer, first: number, bodyAt: number, end: number): boolean {
    const qos = first & QOS_BITS;
    if ((first & TYPE_BITS) !== PUBLISH || qos >= QOS_2) return false;
    const topicAt = bodyAt + 2;
    const topicEnd = topicAt + (((bytes[bodyAt] as number) << 8) | (bytes[bodyAt + 1] as number));
    const payloadAt = qos === 0 ? topicEnd : topicEnd + 2;
    if (topicAt > end || payloadAt > end) return false;
    const packetId = qos === 0 ? 0 : ((bytes[topicEnd] as number) << 8) | (bytes[topicEnd + 1] as number);
    if (qos > 0 && packetId === 0) return false;
    const topic = this.#topics.find(bytes, topicAt, topicEnd)?.text ?? this.#newTopic(bytes, topicAt, topicEnd);
    this.#onPublish(topic, bytes.subarray(payloadAt, end), packetId, (first & RETAIN) !== 0);
    return true;
  }

  #newTopic(bytes: Buffer, start: number, end: number): string {
    const text = bytes.toString('utf8', start, end);
    this.#topics.add({ text, bytes: keyOf(text), next: undefined });
    return text;
  }
}
