export { AVERAGE_NAMES, faultTolerantAverage, medianOf } from './average.ts';
export type { ClockEffect, ClockEvent, ClockNote } from './events.ts';
export { type ClockMessage, clockMessageSchema, decodeClockMessage, encodeClockMessage } from './messages.ts';
export { ClockNode } from './node.ts';
export { CLOCK_NODE_DEFAULTS } from './options.ts';
export { type SavedClock, savedClockSchema } from './saved-clock.ts';
