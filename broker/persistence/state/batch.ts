import { ByteReader, ByteWriter } from '../../../core/base/bytes/index.ts';
import { type MessageProperties, PROPERTIES_MARKER, readProperties, writeProperties } from '../../properties/index.ts';
import type { Qos } from './message.ts';
import { isFeedOnly, NO_SHARD, RECEIPTS_VERSION, readPacket, receiveTimesOf, shardsOf } from './receipts.ts';

/** A message's position in a peer's journal. `previous` is the last position that this broker had accepted or was writing. */
export interface LinkOrigin {
  peer: string;
  incarnation: string;
  position: number;
  previous: number;
}

/**
 * A journal record with many messages. Numbers are big-endian. Encodings:
 *
 * - Version 2 (read only): f64 timestamp, then validated MQTT 3.1.1 PUBLISH packets. Packet ids and DUP flags are ignored.
 * - Version 3: f64 timestamp, u8 flags (1: from a link); for a link: u8 length and peer, u8 length and incarnation,
 *   f64 position, f64 previous. Then each message: MQTT 5 properties (see writeProperties), u8 flags (bits 0 and 1 QoS,
 *   4 retain, 8 stamp, 16 shares, 32 shares only, 64 sequence, 128 in its origin's feed), u16 length and topic,
 *   u32 length and payload. If flagged: stamp (f64 ms, u8 length and broker), sequence (f64), shares (u16 count; each
 *   u16 length and filter, u8 length and broker, u8 has client, and if so u16 length and client id).
 * - Version 4: packets with receipts; see receipts.ts.
 */
export interface BatchRecord {
  kind: 'batch';
  /** Wall time when the batch was closed for writing; 0 if unknown. */
  stampMs: number;
  /** At most BATCH_MESSAGES_MAX. Payloads are not copied, so they must not change while the record is in use. */
  messages: BatchMessage[];
  link?: LinkOrigin;
}

export interface BatchMessage {
  topic: string;
  payload: Buffer;
  properties?: MessageProperties | undefined;
  qos: Qos;
  retain: boolean;
  /** Set with stampBroker on a retained message, for last-writer-wins. An empty payload deletes. */
  stampMs?: number;
  stampBroker?: string;
  /** The chosen member of each shared subscription. */
  shares?: ShareTarget[];
  /** Deliver only to the shared-subscription members in `shares`, not to ordinary subscribers. */
  isForShareOnly?: true;
  /** Set if gateways fetch the message from the origin broker's journal (its feed). */
  isFed?: true;
  /** When the broker received the message, if gateways ingest it. Only journal records of format version 4 store it. */
  receivedMs?: number | undefined;
  /**
   * The sequence at the origin (see sequenceOf), for deduplication when a session migrates. Without it, QoS 1 may be delivered
   * twice.
   */
  sequence?: number;
}

export interface ShareTarget {
  /** `$share/{group}/{filter}`. */
  filter: string;
  broker: string;
  /** Undefined if that broker chooses the member. */
  clientId?: string;
}

export const PACKETS_VERSION = 2;
export const BATCH_VERSION = 3;
/** A soft limit: a larger message gets its own batch. */
export const BATCH_BYTES_MAX = 64 * 1_024;

const FLAG_LINK = 1;
const QOS_MASK = 3;
const FLAG_RETAIN = 4;
const FLAG_STAMP = 8;
const FLAG_SHARES = 16;
const FLAG_SHARE_ONLY = 32;
const FLAG_SEQUENCE = 64;
const FLAG_FED = 128;

export function encodeBatch({ stampMs, messages, link }: BatchRecord): Buffer {
  const writer = new ByteWriter(messages.reduce((sum, message) => sum + messageBytesMax(message), linkBytesMax(link)));
  writer.byte(BATCH_VERSION);
  writer.finite(stampMs);
  writer.byte(link === undefined ? 0 : FLAG_LINK);
  if (link !== undefined) {
    writer.prefixedText(1, link.peer);
    writer.prefixedText(1, link.incarnation);
    writer.finite(link.position);
    writer.finite(link.previous);
  }
  for (const message of messages) {
    writeProperties(writer, message.properties);
    writeMessage(writer, message);
  }
  return writer.written();
}

/** Decodes any version. Payloads are views of `bytes`. */
export function decodeBatch(bytes: Buffer): BatchRecord {
  const reader = new ByteReader(bytes, RangeError);
  const version = reader.byte();
  const stampMs = reader.double();
  const messages: BatchMessage[] = [];
  if (version === PACKETS_VERSION) {
    while (reader.hasMore) messages.push(readPacket(reader, stampMs));
    return { kind: 'batch', stampMs, messages };
  }
  if (version === RECEIPTS_VERSION) {
    if (isFeedOnly(bytes)) return { kind: 'batch', stampMs, messages };
    const times = receiveTimesOf(bytes);
    let receivedMs: number | undefined;
    for (const shard of shardsOf(bytes)) {
      const message: BatchMessage = readPacket(reader, stampMs);
      receivedMs = times.get(messages.length) ?? receivedMs;
      if (shard !== NO_SHARD) [message.isFed, message.receivedMs] = [true, receivedMs];
      messages.push(message);
    }
    return { kind: 'batch', stampMs, messages };
  }
  const link = (reader.byte() & FLAG_LINK) === 0 ? undefined : readLink(reader);
  while (reader.hasMore) messages.push(readMessage(reader));
  return { kind: 'batch', stampMs, messages, ...(link === undefined ? {} : { link }) };
}

function writeMessage(
  writer: ByteWriter,
  { topic, payload, qos, retain, stampMs, stampBroker, shares, isForShareOnly, isFed, sequence }: BatchMessage,
): void {
  const hasStamp = stampMs !== undefined && stampBroker !== undefined;
  writer.byte(
    qos |
      (retain ? FLAG_RETAIN : 0) |
      (hasStamp ? FLAG_STAMP : 0) |
      (shares === undefined ? 0 : FLAG_SHARES) |
      (isForShareOnly === true ? FLAG_SHARE_ONLY : 0) |
      (isFed === true ? FLAG_FED : 0) |
      (sequence === undefined ? 0 : FLAG_SEQUENCE),
  );
  writer.prefixedText(2, topic);
  writer.uint(4, payload.length);
  writer.bytes(payload);
  if (hasStamp) {
    writer.finite(stampMs);
    writer.prefixedText(1, stampBroker);
  }
  if (sequence !== undefined) writer.finite(sequence);
  if (shares === undefined) return;
  writer.uint(2, shares.length);
  for (const { filter, broker, clientId } of shares) {
    writer.prefixedText(2, filter);
    writer.prefixedText(1, broker);
    writer.byte(clientId === undefined ? 0 : 1);
    if (clientId !== undefined) writer.prefixedText(2, clientId);
  }
}

function readMessage(reader: ByteReader): BatchMessage {
  const first = reader.byte();
  const properties = first === PROPERTIES_MARKER ? readProperties(reader) : undefined;
  const flags = properties === undefined ? first : reader.byte();
  const message: BatchMessage = {
    topic: reader.prefixedText(2),
    payload: reader.bytes(reader.uint(4)),
    qos: (flags & QOS_MASK) as Qos,
    retain: (flags & FLAG_RETAIN) !== 0,
  };
  if (properties !== undefined) message.properties = properties;
  if ((flags & FLAG_STAMP) !== 0) {
    message.stampMs = reader.double();
    message.stampBroker = reader.prefixedText(1);
  }
  if ((flags & FLAG_SHARE_ONLY) !== 0) message.isForShareOnly = true;
  if ((flags & FLAG_FED) !== 0) message.isFed = true;
  if ((flags & FLAG_SEQUENCE) !== 0) message.sequence = reader.double();
  if ((flags & FLAG_SHARES) === 0) return message;
  message.shares = Array.from({ length: reader.uint(2) }, () => {
    const target = { filter: reader.prefixedText(2), broker: reader.prefixedText(1) };
    return reader.byte() === 0 ? target : { ...target, clientId: reader.prefixedText(2) };
  });
  return message;
}

function readLink(reader: ByteReader): LinkOrigin {
  const peer = reader.prefixedText(1);
  const incarnation = reader.prefixedText(1);
  return { peer, incarnation, position: reader.double(), previous: reader.double() };
}

const UTF8_BYTES_PER_UNIT_MAX = 3;

function linkBytesMax(link: LinkOrigin | undefined): number {
  return 10 + (link === undefined ? 0 : 18 + UTF8_BYTES_PER_UNIT_MAX * (link.peer.length + link.incarnation.length));
}

export function messageBytesMax({ topic, payload, stampBroker = '', shares = [] }: BatchMessage): number {
  let units = topic.length + stampBroker.length;
  for (const { filter, broker, clientId = '' } of shares) units += 2 + filter.length + broker.length + clientId.length;
  return 26 + payload.length + UTF8_BYTES_PER_UNIT_MAX * units;
}
