import { createHash } from 'node:crypto';
import { type Message, ownBytes } from './message.ts';

type Content = { topic: string; payload: Buffer };

/** A digest of a QoS 2 message, kept until PUBREL, so that memory use does not depend on payload size. */
export function fingerprintOf(position: number, { topic, payload }: Content): Message {
  return { position, topic, payload: ownBytes(digestOf(payload)), qos: 2, retain: false };
}

/**
 * Whether a QoS 2 message is a retransmission of the one stored under its packet id; a client that lost its state reuses ids.
 * `known` holds a payload digest, only the id (migrated session), or the full payload (legacy checkpoint).
 */
export function isRetransmission(known: Message, { topic, payload }: Content): boolean {
  const kept = Buffer.from(known.payload as string);
  return known.topic === '' || (known.topic === topic && (kept.equals(digestOf(payload)) || kept.equals(payload)));
}

function digestOf(payload: Buffer): Buffer {
  return createHash('sha256').update(payload).digest();
}
