export { type StrictStream, strictDuplex, type ViolationContext } from './duplex.ts';
export { Outbox, TurnEnd } from './outbox.ts';
export type { PacketInterceptor } from './packet-interceptor.ts';
export { PacketScanner } from './scanner.ts';
export { topicNameFault } from './text.ts';
