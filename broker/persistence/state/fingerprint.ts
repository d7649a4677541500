import { createHash } from 'node:crypto';
import { type Message, ownBytes } from './message.ts';

type Content = { topic: string; payload: Buffer };

/** A digest of a QoS 2 message, kept until PUBREL, so that memory use does not depend on payload size. */
export function fingerprintOf(position: number, { topic, payload }: Content): Message {
  return { position, topic, payload: ownBytes(digestOf(payload)), qos: 2, retain: false };
}

/**
 * Whether a QoS 2 message is a retransmission of the one stored under its packet id; a client that lost its state reuses ids.
 * `known` holds a payload digest, or the full payload in a checkpoint of format 1. In a migrated session it has no topic, and holds a
 * `movedDigest`, or nothing if the journal record of the migration has no `digests`.
 */
export function isRetransmission(known: Message, { topic, payload }: Content): boolean {
  const kept = Buffer.from(known.payload as string);
  if (known.topic === '') return kept.length === 0 || kept.equals(movedDigest({ topic, payload: digestOf(payload) }));
  return known.topic === topic && (kept.equals(digestOf(payload)) || kept.equals(payload));
}

/** A stored fingerprint's topic and digest in one value, with which it migrates. */
export function movedDigest({ topic, payload }: Pick<Message, 'topic' | 'payload'>): Buffer {
  const digest = Buffer.from(payload as string);
  return topic === '' ? digest : digestOf(Buffer.concat([digest, Buffer.from(topic)]));
}

function digestOf(payload: Buffer): Buffer {
  return createHash('sha256').update(payload).digest();
}
