import { LatticeError } from '../../../core/errors/index.ts';

/**
 * Bytes of the longest topic or filter that clients may use. MQTT allows 65,535; the broker adds the prefix of a shard's space,
 * keeps topics in its caches, and tells peers of them.
 */
export const TOPIC_BYTES_MAX = 1_024;

/** TOPIC_INVALID when a topic or a filter is too long. */
export function topicFault(topic: string): LatticeError | undefined {
  const bytes = Buffer.byteLength(topic);
  if (bytes <= TOPIC_BYTES_MAX) return undefined;
  return new LatticeError('TOPIC_INVALID', `The topic is ${bytes} bytes long; the limit is ${TOPIC_BYTES_MAX}.`);
}
