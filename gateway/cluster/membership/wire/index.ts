export { type Content, decodeContent, encodeContent } from './content.ts';
export { membershipKey, openPacket, PACKET_BYTES_MAX, PacketSealer } from './packet.ts';
export { type Refusal, type RefusalReason, Refusals } from './refusals.ts';
export { Replays } from './replays.ts';
