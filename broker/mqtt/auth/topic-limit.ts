import { LatticeError } from '../../../core/base/errors/index.ts';

/** Limit on topics and filters. MQTT allows 65,535 bytes, but the broker prefixes topics, caches them and sends them to peers. */
export const TOPIC_BYTES_MAX = 1_024;

export function topicFault(topic: string): LatticeError | undefined {
  const bytes = Buffer.byteLength(topic);
  if (bytes <= TOPIC_BYTES_MAX) return undefined;
  return new LatticeError('TOPIC_INVALID', `The topic is ${bytes} bytes long; the limit is ${TOPIC_BYTES_MAX}.`);
}
