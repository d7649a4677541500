import { ByteReader, ByteWriter } from '../../../core/bytes/index.ts';
import { type MessageProperties, PROPERTIES_MARKER, readProperties, writeProperties } from '../../properties/index.ts';
import type { Qos } from './message.ts';
import { isFeedOnly, NO_SHARD, RECEIPTS_VERSION, readPacket, shardsOf } from './receipts.ts';
import type { LinkOrigin } from './records.ts';

/**
 * Records of the journal that hold many messages, in three encodings:
 *
 * - version 2 (read only): stamp f64, then PUBLISH packets of MQTT 3.1.1 one after the other, as clients sent them. Each was checked when it
 *   came; its packet id and its DUP flag mean nothing any more.
 * - version 3: stamp f64, u8 flags (1: came over a link), then for a link u8 length and peer, u8 length and incarnation, f64
 *   position, f64 previous; then the messages to the end. A message is u8 flags (bits 0 and 1 QoS, 4 retain, 8 stamp,
 *   16 shares, 32 for members of
 *   shares only, 64 sequence, 128 in its origin's feed), u16 length and topic, u32 length and payload, then for a stamp f64 ms and u8 length and broker, for a sequence f64, and for shares u16
 *   count and for each u16 length and filter, u8 length and broker, u8 whether a client is named and, if so, u16 length and client id.
 *   MQTT 5 properties precede a message's flags; see writeProperties.
 * - version 4: packets with receipts; see receipts.ts.
 *
 * All numbers are big-endian, as in MQTT.
 */
export interface BatchRecord {
  kind: 'batch';
  /** Wall time at which the batch was sealed, ms. */
  stampMs: number;
  /** At most BATCH_MESSAGES_MAX. Their payloads are not copied: they must stay as they are while the record is in use. */
  messages: BatchMessage[];
  link?: LinkOrigin;
}

export interface BatchMessage {
  topic: string;
  payload: Buffer;
  properties?: MessageProperties | undefined;
  qos: Qos;
  retain: boolean;
  /** With stampBroker: a retained message, to be merged by the later stamp; an empty payload deletes. */
  stampMs?: number;
  stampBroker?: string;
  /** Which member of each shared subscription gets it. */
  shares?: ShareTarget[];
  /** Nobody but those members gets it. */
  isForShareOnly?: true;
  /** Gateways get it from its origin's feed. */
  isFed?: true;
  /**
   * Over a link: which message of its origin it is (see sequenceOf). With it, a session that moves tells what it has from what
   * it gets; without, the client may get a message of QoS 1 twice around a move.
   */
  sequence?: number;
}

export interface ShareTarget {
  /** `$share/{group}/{filter}`. */
  filter: string;
  broker: string;
  /** Undefined when that broker is to choose. */
  clientId?: string;
}

export const PACKETS_VERSION = 2;
export const BATCH_VERSION = 3;
/** A message is named by its record's position and its place in the record, which has to fit below this. */
export const BATCH_MESSAGES_MAX = 4_096;
/** What a batch should not exceed; one message that is larger makes a batch by itself. */
export const BATCH_BYTES_MAX = 64 * 1_024;

const FLAG_LINK = 1;
const QOS_MASK = 3;
const FLAG_RETAIN = 4;
const FLAG_STAMP = 8;
const FLAG_SHARES = 16;
const FLAG_SHARE_ONLY = 32;
const FLAG_SEQUENCE = 64;
const FLAG_FED = 128;

/** Encodes a batch as version 3. */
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

/** Reads a batch of any version; payloads are views on the bytes given. */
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
    for (const shard of isFeedOnly(bytes) ? [] : shardsOf(bytes)) {
      const message: BatchMessage = readPacket(reader, stampMs);
      if (shard !== NO_SHARD) message.isFed = true;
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

function messageBytesMax({ topic, payload, stampBroker = '', shares = [] }: BatchMessage): number {
  let units = topic.length + stampBroker.length;
  for (const { filter, broker, clientId = '' } of shares) units += 2 + filter.length + broker.length + clientId.length;
  return 26 + payload.length + UTF8_BYTES_PER_UNIT_MAX * units;
}
