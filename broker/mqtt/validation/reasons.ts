import './no-number-cache.ts';
import { generate, type Packet } from 'mqtt-packet';

/** MQTT 5 reason codes, section 2.4. */
export const REASON = {
  success: 0x00,
  disconnectWithWill: 0x04,
  noSubscriptionExisted: 0x11,
  unspecifiedError: 0x80,
  malformedPacket: 0x81,
  protocolError: 0x82,
  notAuthorized: 0x87,
  badAuthenticationMethod: 0x8c,
  keepAliveTimeout: 0x8d,
  sessionTakenOver: 0x8e,
  topicFilterInvalid: 0x8f,
  topicNameInvalid: 0x90,
  packetIdentifierNotFound: 0x92,
  receiveMaximumExceeded: 0x93,
  topicAliasInvalid: 0x94,
  packetTooLarge: 0x95,
  quotaExceeded: 0x97,
  useAnotherServer: 0x9c,
  connectionRateExceeded: 0x9f,
} as const;

export type Reply = Extract<
  Packet,
  { cmd: 'connack' | 'disconnect' | 'puback' | 'pubrec' | 'pubcomp' | 'suback' | 'unsuback' }
>;

const REASON_CHARS_MAX = 512;

/** Encodes an MQTT 5 packet. The Reason String is omitted if it would exceed the client's Maximum Packet Size. */
export function encodeReply(packet: Reply, reason: string | undefined, bytesMax = Number.POSITIVE_INFINITY): Buffer {
  const options = { protocolVersion: 5 };
  if (reason !== undefined) {
    // Replace control characters, which clients may treat as a malformed packet (MQTT 5, section 1.5.4).
    const reasonString = reason.slice(0, REASON_CHARS_MAX).replace(/\p{Cc}/gu, ' ');
    const explained = generate({ ...packet, properties: { ...packet.properties, reasonString } }, options);
    if (explained.length <= bytesMax) return explained;
  }
  return generate(packet, options);
}
