export { type StrictStream, strictDuplex, type ViolationContext } from './duplex.ts';
export type { PacketLane } from './lane.ts';
export { Outbox, TurnEnd } from './outbox.ts';
export { PacketScanner } from './scanner.ts';
export { topicNameFault } from './text.ts';
