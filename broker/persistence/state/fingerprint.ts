import { createHash } from 'node:crypto';
import { type Message, ownBytes } from './message.ts';

type Content = { topic: string; payload: Buffer };

/** What a session keeps of a QoS 2 message until PUBREL: a digest, so that memory does not depend on payload sizes. */
export function fingerprintOf(position: number, { topic, payload }: Content): Message {
  return { position, topic, payload: ownBytes(digestOf(payload)), qos: 2, retain: false };
}

/**
 * Whether a message is the one received under its packet id before; a client that lost its state reuses ids. A migrated session
 * knows only the id, and a checkpoint of format 1 holds the payload itself.
 */
export function isRetransmission(known: Message, { topic, payload }: Content): boolean {
  const kept = Buffer.from(known.payload as string);
  return known.topic === '' || (known.topic === topic && (kept.equals(digestOf(payload)) || kept.equals(payload)));
}

function digestOf(payload: Buffer): Buffer {
  return createHash('sha256').update(payload).digest();
}
