export { type StrictStream, strictDuplex, type ViolationContext } from './duplex.ts';
export { Outbox, TurnEnd } from './outbox.ts';
export type { PacketInterceptor } from './packet-interceptor.ts';
export { DISCONNECT, PUBLISH, SUBSCRIBE, UNSUBSCRIBE } from './packets.ts';
export { checkProperties } from './properties.ts';
export { encodeReply, REASON, type Reply } from './reasons.ts';
export { PacketScanner } from './scanner.ts';
export { topicNameFault } from './text.ts';
export { protocolError, type Violation } from './violation.ts';
