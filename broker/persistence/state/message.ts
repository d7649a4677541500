import { shardOfTopic, shardTopic } from '../../../core/protocol/index.ts';
import { encodedBytes, type MessageProperties, type TimeKind } from '../../properties/index.ts';

export type Qos = 0 | 1 | 2;

/** One object is shared by all sessions that queue the message. */
export interface Message {
  /** Its record's journal position; -1 if not journalled. */
  readonly position: number;
  /** Index within a batch record. */
  readonly index?: number;
  readonly topic: string;
  /** A string only if a checkpoint or a migrated session marks it as text. */
  readonly payload: Buffer | string;
  readonly qos: Qos;
  /** The outgoing retain flag, set when the message is sent for a new subscription. */
  readonly retain: boolean;
  /** The payload is a view of a reusable buffer; copy it with ownMessage() to keep it. */
  readonly isView?: boolean;
  /** The publishing broker and its incarnation, if remote. */
  readonly source?: string | undefined;
  /** The sequence at its source; see sequenceOf. */
  readonly sequence?: number | undefined;
  readonly marks?: MessageMarks | undefined;
  readonly properties?: MessageProperties | undefined;
  /** The publisher's session key, for No Local. The fast path omits it. */
  readonly publisher?: string | undefined;
  /** When a broker of this site first received it, if known. Only journalled messages have it. */
  readonly receivedMs?: number | undefined;
  readonly timeKind?: TimeKind | undefined;
}

/** A QoS 0 message that is routed without the journal. */
export type VolatileMessage = Omit<Message, 'payload'> & { readonly payload: Buffer };

export function volatileMessage(
  topic: string,
  payload: Buffer,
  { properties, publisher, marks }: Pick<Message, 'properties' | 'publisher' | 'marks'> = {},
): VolatileMessage {
  return { position: -1, topic, payload, qos: 0, retain: false, properties, publisher, marks };
}

/** Optional routing metadata, for bridges and MQTT 5 subscription options. */
export interface MessageMarks {
  /** It was published with the retain flag. */
  retained?: true;
  /** The filter of the new subscription that this retained message is sent for. */
  filter?: string;
  /** The session of the bridge that imported it, which must not get it back. */
  via?: string;
  /** The brokers passed before that bridge, in order. */
  path?: readonly string[];
  /** The origin broker, if it arrived over a link. */
  origin?: string;
  /** It repeats a reading for subscribers' sake. A bridge does not get it, since the other site would store it twice. */
  isRepeatedReading?: boolean;
}

/** Identifies a delivery in acknowledgements; stable across journal replays. */
export type DeliveryId = number | string;

/** One message queued for one session. */
export interface Delivery {
  id: DeliveryId;
  readonly message: Message;
  /** The message's topic, possibly with a shard prefix. */
  readonly topic: string;
  /** The lower of the published and the granted QoS (MQTT 3.1.1, 3.8.4). */
  readonly qos: Qos;
  readonly bytes: number;
  /** Order of arrival in its session. */
  order: number;
  messageId: number | undefined;
  /** `released`: PUBREC was received, so only PUBREL remains to be sent. */
  phase: 'queued' | 'sent' | 'released';
  /** The `$share/…` filter that it was queued for. If the client leaves, the delivery goes to another member. */
  share: string | undefined;
  /** The deduplication id of a delivery that migrated from another broker; see identityOf. */
  identity: string | undefined;
}

/** Copies the payload if it is a view. */
export function ownMessage(message: Message): Message {
  if (message.isView !== true) return message;
  const { position, index = 0, topic, payload, qos, retain, source, sequence, marks, properties, receivedMs } = message;
  return {
    position,
    index,
    topic,
    payload: ownBytes(payload as Buffer),
    qos,
    retain,
    source,
    sequence,
    marks,
    properties,
    receivedMs,
    timeKind: message.timeKind,
  };
}

/** Copies outside Node's buffer pool, where a small copy would retain a 64 KiB slab. */
export function ownBytes(bytes: Buffer): Buffer {
  const copy = Buffer.alloc(bytes.length);
  copy.set(bytes);
  return copy;
}

/** An even number for a plain delivery, and the next odd number for its shard-prefixed copy. */
export function deliveryIdOf(
  { position, index = 0 }: Pick<Message, 'position' | 'index'>,
  sharded: boolean,
): DeliveryId {
  return sequenceOf({ position, index }) * 2 + (sharded ? 1 : 0);
}

/** The id of a shared-subscription delivery. Distinct from deliveryIdOf, because a session may get a message both ways. */
export function shareIdOf(sequence: number, share: string): DeliveryId {
  return `${sequence}~${share}`;
}

export function createDelivery(id: DeliveryId, message: Message, topic: string, qos: Qos): Delivery {
  return {
    id,
    message,
    topic,
    qos,
    bytes: topic.length + message.payload.length + encodedBytes(message.properties),
    order: 0,
    messageId: undefined,
    phase: 'queued',
    share: undefined,
    identity: undefined,
  };
}

/** A message's sequence combines its record's position with an index below this limit. */
export const BATCH_MESSAGES_MAX = 4_096;

/** Unique among this broker's messages within one incarnation. */
export function sequenceOf({ position, index = 0 }: Pick<Message, 'position' | 'index'>): number {
  return position * BATCH_MESSAGES_MAX + index;
}

/**
 * A deduplication id, equal in every session: `{origin}/{sequence}`, or `={delivery id}` for a local message, because this module
 * does not know the broker's incarnation.
 */
export function identityOf({ id, identity, message, topic, share }: Delivery): string {
  if (identity !== undefined) return identity;
  const { source, sequence } = message;
  if (source === undefined || sequence === undefined) return `=${id}`;
  const place = share === undefined ? sequence * 2 + (topic === message.topic ? 0 : 1) : shareIdOf(sequence, share);
  return `${source}/${place}`;
}

/** The shard-prefixed topic; undefined for a non-mesh topic. */
export function shardedTopic(topic: string): { shard: number; topic: string } | undefined {
  const shard = shardOfTopic(topic);
  return shard === undefined ? undefined : { shard, topic: shardTopic(shard, topic) };
}

export function lesserQos(a: Qos, b: Qos): Qos {
  return a < b ? a : b;
}
