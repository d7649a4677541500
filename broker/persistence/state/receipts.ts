import { ByteReader, ByteWriter } from '../../../core/base/bytes/index.ts';
import { forwardedProperties, type MessageProperties, propertiesEnd } from '../../properties/index.ts';
import type { Qos } from './message.ts';

/**
 * Journal record version 4: PUBLISH packets as clients sent them, with a receipt for each. Numbers are big-endian.
 *
 *   u8 version, f64 time of sealing
 *   packets    MQTT 3.1.1 encoding, or MQTT 5 with MQTT5_MARK set in the first byte. Message expiry counts from the sealing.
 *   contexts   each: varint index of its first packet, u8 flags (1 clock synchronized, 2 properties, the era's tag times 4),
 *              f64 receive time, u16 length and account, varint length and MQTT 5 properties. It applies until the next context.
 *   shards     one byte per packet; NO_SHARD for a packet that is not ingested
 *   u32 end of the packets, u16 number of packets
 *
 * A record holds either QoS 1 or QoS 0 packets. The latter were routed before they were written and exist only for the feed.
 */
export const RECEIPTS_VERSION = 4;
export const NO_SHARD = 255;
export const MQTT5_MARK = 0x80;

export interface ReceiptContext {
  receivedMs: number;
  isClockSynced: boolean;
  /** The broker's clock era (the period between two clock steps) at the receive time; see ClockEra. */
  eraTag?: number | undefined;
  account: string;
  /** MQTT 5 properties in their wire encoding, as base64. */
  properties?: string;
}

/** Receive metadata for a message on an ingested topic. */
export interface Receipt extends ReceiptContext {
  /** NO_SHARD if the message is not a new reading: a deletion or replay of a retained message. */
  shard: number;
}

export const HEADER_BYTES = 9;
export const FOOTER_BYTES = 6;
export const FLAG_CLOCK_SYNCED = 1;
export const FLAG_PROPERTIES = 2;
export const ERA_TAG_SHIFT = 2;
export const PUBLISH_QOS_MASK = 6;
const PUBLISH_RETAIN = 1;

/** Builds records in a reusable buffer. */
export class ReceiptsWriter {
  readonly #packets: ByteWriter;
  readonly #contexts = new ByteWriter();
  readonly #shards = new ByteWriter();
  #context: ReceiptContext | undefined;
  /** Adjacent packets are copied together: [#from, #to) of #source is still to be copied. */
  #source: Buffer | undefined;
  #from = 0;
  #to = 0;

  constructor(initialBytes: number) {
    this.#packets = new ByteWriter(initialBytes);
    this.clear();
  }

  get count(): number {
    return this.#shards.at;
  }

  /** Where the next packet will begin. */
  get end(): number {
    return this.#packets.at + this.#to - this.#from;
  }

  /** Appends a packet. Consecutive packets with the same `context` object store it once. Call `detach` before `packet` is reused. */
  add(packet: Buffer, start: number, end: number, shard: number, context: ReceiptContext): void {
    if (shard !== NO_SHARD && context !== this.#context) this.#addContext(context);
    this.#shards.byte(shard);
    if (packet !== this.#source || start !== this.#to) {
      this.detach();
      this.#packets.range(packet, start, end);
      this.#source = packet;
      this.#from = end;
    }
    this.#to = end;
  }

  /** Finishes copying the added packets. */
  detach(): void {
    if (this.#to > this.#from) this.#packets.range(this.#source as Buffer, this.#from, this.#to);
    this.#source = undefined;
    this.#from = this.#to;
  }

  /** Finishes the record and returns it, as a view that is valid until `clear`. */
  seal(stampMs: number): Buffer {
    this.detach();
    const { end, count } = this;
    this.#packets.bytes(this.#contexts.written());
    this.#packets.bytes(this.#shards.written());
    this.#packets.uint(4, end);
    this.#packets.uint(2, count);
    const record = this.#packets.written();
    record[0] = RECEIPTS_VERSION;
    record.writeDoubleBE(stampMs, 1);
    return record;
  }

  clear(): void {
    this.#packets.reset(HEADER_BYTES);
    this.#contexts.reset();
    this.#shards.reset();
    this.#context = undefined;
  }

  #addContext(context: ReceiptContext): void {
    const { receivedMs, isClockSynced, eraTag = 0, account, properties } = context;
    this.#context = context;
    this.#contexts.varint(this.count);
    const flags = (isClockSynced ? FLAG_CLOCK_SYNCED : 0) | (properties === undefined ? 0 : FLAG_PROPERTIES);
    this.#contexts.byte(flags | (eraTag << ERA_TAG_SHIFT));
    this.#contexts.finite(receivedMs);
    this.#contexts.prefixedText(2, account);
    if (properties !== undefined) this.#contexts.sized(Buffer.from(properties, 'base64'));
  }
}

export function shardsOf(record: Buffer): Buffer {
  const end = record.length - FOOTER_BYTES;
  return record.subarray(end - record.readUInt16BE(record.length - 2), end);
}

/** Maps the first packet index of each context (the metadata that consecutive packets share) to those packets' receive time. */
export function receiveTimesOf(record: Buffer): Map<number, number> {
  const footerAt = record.length - FOOTER_BYTES;
  const contexts = record.subarray(record.readUInt32BE(footerAt), footerAt - shardsOf(record).length);
  const times = new Map<number, number>();
  for (const reader = new ByteReader(contexts, RangeError); reader.hasMore;) {
    const [index, flags] = [reader.varint(), reader.byte()];
    times.set(index, reader.double());
    reader.skip(reader.uint(2));
    if ((flags & FLAG_PROPERTIES) !== 0) reader.sized();
  }
  return times;
}

export function isFeedOnly(record: Buffer): boolean {
  return ((record[HEADER_BYTES] as number) & PUBLISH_QOS_MASK) === 0;
}

export function withProperties(context: ReceiptContext, properties: MessageProperties | undefined): ReceiptContext {
  return properties === undefined ? context : { ...context, properties: properties.encoded };
}

interface JournalledPacket {
  topic: string;
  payload: Buffer;
  qos: Qos;
  retain: boolean;
  properties?: MessageProperties | undefined;
}

/** Reads a PUBLISH packet from a record that was written at `stampMs`. */
export function readPacket(reader: ByteReader, stampMs: number): JournalledPacket {
  const first = reader.byte();
  const qos = ((first & PUBLISH_QOS_MASK) >> 1) as Qos;
  const end = reader.varint() + reader.at;
  const topic = reader.prefixedText(2);
  if (qos > 0) reader.skip(2);
  const rest = reader.bytes(end - reader.at);
  const retain = (first & PUBLISH_RETAIN) !== 0;
  if ((first & MQTT5_MARK) === 0) return { topic, payload: rest, qos, retain };
  return {
    topic,
    payload: rest.subarray(propertiesEnd(rest, 0)),
    qos,
    retain,
    properties: forwardedProperties(rest, 0, stampMs),
  };
}
