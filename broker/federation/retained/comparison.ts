import { ByteWriter } from '../../../core/base/bytes/index.ts';
import {
  encodedBytes,
  type MessageProperties,
  PROPERTIES_MARKER,
  readProperties,
  writeProperties,
} from '../../properties/index.ts';
import { isPrivate } from '../private-topics.ts';
import { BodyReader, encodeFrame, linkProtocolError } from '../wire/index.ts';
import { BUCKETS, bucketOf, FANOUT, type RetainedDigest, type RetainedKey, SUM_BYTES } from './retained-digest.ts';

/**
 * Finds the differences between two neighbours' retained messages, at a cost proportional to their number:
 *
 *   A sends its 64 group sums (digest, level 0, 0.5 KiB)
 *   B sends its bucket sums for the groups that differ (digest, level 1, 0.5 KiB each)
 *   A sends its keys in the buckets that differ (keys)
 *   B sends the entries that are missing or older at A, including tombstones (entries)
 *
 * B starts its own comparison for the other direction. Merging is last-writer-wins, so repeats and concurrent changes are safe.
 */
const ROOT = 0;
const BUCKET_SUMS = 1;
const SUMS_BYTES = FANOUT * SUM_BYTES;
const TEXT_BYTES_MAX = 65_535;
/** A frame is flushed at this size. One more key or message may exceed it, so it is well below 256 KiB. */
const FRAME_FLUSH_BYTES = 128 * 1024;

export interface RetainedMessage extends RetainedKey {
  /** Empty for a tombstone. */
  payload: Uint8Array;
  properties?: MessageProperties | undefined;
  qos: 0 | 1 | 2;
}

export function beginComparison(digest: RetainedDigest): Buffer {
  return encodeFrame('digest', Buffer.concat([Buffer.of(ROOT), digest.groups()]));
}

/**
 * Encodes the first frame of a comparison of retained messages, with dummy checksums, so that the peer always finds a difference and
 * responds.
 */
export function forcedComparison(): Buffer {
  return encodeFrame('digest', Buffer.concat([Buffer.of(ROOT), Buffer.alloc(SUMS_BYTES, 0xff)]));
}

export function isBeginning(body: Buffer): boolean {
  return body[0] === ROOT;
}

/** Returns the response frames, none if nothing differs. Calls `keys` only if a bucket differs. Throws LINK_PROTOCOL. */
export function onDigest(body: Buffer, digest: RetainedDigest, keys: () => Iterable<RetainedKey>): Buffer[] {
  if (body[0] === ROOT && body.length === 1 + SUMS_BYTES) {
    const differing = differences(body.subarray(1), digest.groups());
    const parts = differing.map((group) => Buffer.concat([Buffer.of(group), digest.bucketsOf(group)]));
    return parts.length === 0 ? [] : [encodeFrame('digest', Buffer.concat([Buffer.of(BUCKET_SUMS), ...parts]))];
  }
  if (body[0] !== BUCKET_SUMS || body.length > 1 + FANOUT * (1 + SUMS_BYTES))
    throw linkProtocolError(`Invalid digest length: ${body.length} bytes.`);
  const reader = new BodyReader(body, 1);
  const buckets = new Set<number>();
  while (reader.hasMore) {
    const group = reader.byte();
    if (group >= FANOUT) throw linkProtocolError(`Invalid digest group ${group}.`);
    const sums = reader.bytes(SUMS_BYTES);
    for (const at of differences(sums, digest.bucketsOf(group))) buckets.add(group * FANOUT + at);
  }
  return buckets.size === 0 ? [] : keysFrames(buckets, keys());
}

function differences(theirs: Buffer, ours: Buffer): number[] {
  if (theirs.equals(ours)) return [];
  const differing: number[] = [];
  for (let at = 0; at < FANOUT; at++) {
    const [start, end] = [at * SUM_BYTES, (at + 1) * SUM_BYTES];
    if (theirs.compare(ours, start, end, start, end) !== 0) differing.push(at);
  }
  return differing;
}

/**
 * A keys frame repeats: bucket, the topic after which the keys start, u8 flag (they reach the bucket's end), count, and the keys
 * sorted by topic. A bucket may span frames.
 */
function keysFrames(buckets: ReadonlySet<number>, keys: Iterable<RetainedKey>): Buffer[] {
  const sorted = new Map<number, RetainedKey[]>([...buckets].map((bucket) => [bucket, []]));
  for (const key of keys) if (!isPrivate(key.topic)) sorted.get(bucketOf(key.topic))?.push(key);
  const frames: Buffer[] = [];
  const writer = new ByteWriter();
  const flush = (): void => {
    frames.push(encodeFrame('keys', writer.written()));
    writer.reset();
  };
  for (const [bucket, members] of sorted) {
    members.sort((one, other) => compareText(one.topic, other.topic));
    let after = '';
    let at = 0;
    do {
      const part: RetainedKey[] = [];
      let bytes = writer.at;
      for (; at < members.length && bytes < FRAME_FLUSH_BYTES; at++) {
        const key = members[at] as RetainedKey;
        bytes += 3 * (key.topic.length + key.stampBroker.length) + 16;
        part.push(key);
      }
      const isLast = at === members.length;
      writer.varint(bucket);
      writer.text(after);
      writer.byte(isLast ? 1 : 0);
      writer.varint(part.length);
      for (const { topic, stampMs, stampBroker } of part) {
        writer.text(topic);
        writer.finite(stampMs);
        writer.text(stampBroker);
      }
      after = part.at(-1)?.topic ?? after;
      if (writer.at >= FRAME_FLUSH_BYTES || !isLast) flush();
    } while (at < members.length);
  }
  if (writer.at > 0) flush();
  return frames;
}

interface Part {
  after: string;
  /** Undefined: to the end of the bucket. */
  until: string | undefined;
}

/** Returns frames with the entries that are missing or older at the sender. Throws LINK_PROTOCOL. */
export function onKeys(body: Buffer, messages: () => Iterable<RetainedMessage>): Buffer[] {
  const reader = new BodyReader(body);
  const parts = new Map<number, Part>();
  const theirs = new Map<string, RetainedKey>();
  while (reader.hasMore) {
    const bucket = reader.varint(BUCKETS - 1);
    const after = reader.text(TEXT_BYTES_MAX);
    const isLast = reader.flag();
    const count = reader.varint(body.length);
    let last = after;
    for (let i = 0; i < count; i++) {
      const topic = reader.text(TEXT_BYTES_MAX);
      theirs.set(topic, { topic, stampMs: reader.finite(), stampBroker: reader.text(TEXT_BYTES_MAX) });
      last = topic;
    }
    // Reject a bucket that appears twice in a frame, because repeats could cause unbounded work.
    if (parts.has(bucket)) throw linkProtocolError(`Duplicate bucket ${bucket} in a keys frame.`);
    parts.set(bucket, { after, until: isLast ? undefined : last });
  }
  const isCovered = (topic: string): boolean => {
    const part = parts.get(bucketOf(topic));
    return part !== undefined && isWithin(topic, part);
  };
  return entriesFrames(messages(), (message) => {
    const known = theirs.get(message.topic);
    return isCovered(message.topic) && (known === undefined || isLater(message, known));
  });
}

/** Payloads are views of `body`. Throws LINK_PROTOCOL. */
export function decodeEntries(body: Buffer): RetainedMessage[] {
  const reader = new BodyReader(body);
  const entries: RetainedMessage[] = [];
  while (reader.hasMore) {
    const topic = reader.text(TEXT_BYTES_MAX);
    if (topic === '' || isPrivate(topic))
      throw linkProtocolError('The topic of a retained message is not allowed on a link.');
    const stampMs = reader.finite();
    const stampBroker = reader.text(TEXT_BYTES_MAX);
    const first = reader.byte();
    const properties = first === PROPERTIES_MARKER ? readProperties(reader) : undefined;
    const qos = properties === undefined ? first : reader.byte();
    if (qos > 2) throw linkProtocolError(`Invalid QoS ${qos} on a retained message.`);
    entries.push({
      topic,
      stampMs,
      stampBroker,
      qos: qos as 0 | 1 | 2,
      payload: reader.bytes(reader.varint(body.length)),
      ...(properties && { properties }),
    });
  }
  return entries;
}

function entriesFrames(messages: Iterable<RetainedMessage>, isWanted: (message: RetainedMessage) => boolean): Buffer[] {
  const frames: Buffer[] = [];
  const writer = new ByteWriter();
  const flush = (): void => {
    frames.push(encodeFrame('entries', writer.written()));
    writer.reset();
  };
  for (const message of messages) {
    const { topic, stampMs, stampBroker, qos, payload, properties } = message;
    if (isPrivate(topic) || !isWanted(message)) continue;
    if (writer.at > 0 && writer.at + payload.length + encodedBytes(properties) > FRAME_FLUSH_BYTES) flush();
    writer.text(topic);
    writer.finite(stampMs);
    writer.text(stampBroker);
    writeProperties(writer, properties);
    writer.byte(qos);
    writer.varint(payload.length);
    writer.bytes(payload);
  }
  if (writer.at > 0) flush();
  return frames;
}

function isWithin(topic: string, { after, until }: Part): boolean {
  return topic > after && (until === undefined || topic <= until);
}

function isLater(one: RetainedKey, other: RetainedKey): boolean {
  return one.stampMs !== other.stampMs ? one.stampMs > other.stampMs : one.stampBroker > other.stampBroker;
}

function compareText(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}
